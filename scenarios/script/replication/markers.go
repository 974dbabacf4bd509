package replication

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/wiretap"
	"seedlog/scenarios/script"
)

// lateMarker delivers a duplicate commit marker (transaction protocol version 1) while the producer's next
// transaction is open. It does so twice: before and after restarting the broker that wrote the original
// marker.
func lateMarker(r *harness.Run) {
	r.Set("transaction.state.log.num.partitions", "1")
	var marker []byte
	r.Wire().OnResponse(func(x *wiretap.Exchange) {
		if req, ok := x.Request.(*kmsg.WriteTxnMarkersRequest); ok && r.ServerNamed(x.Client) != nil {
			marker = req.AppendTo(nil)
		}
	})
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		id := "payments"

		spec := client.BatchSpec{Attributes: 1 << 4}
		coordinator := max(insist(s, 4, wire.FindCoordinator(3, 1, id)).NodeID, 1)
		granted := insist(s, coordinator, &kmsg.InitProducerIDRequest{Version: 2, TransactionalID: &id, TransactionTimeoutMillis: 600_000})
		spec.ProducerID, spec.ProducerEpoch = granted.ProducerID, granted.ProducerEpoch
		leader := 4 + coordinator%3 // a broker other than the coordinator, so that the marker crosses the network
		topic := s.ReplicatedTopic("t", []int32{leader})
		write := func() {
			insist(s, coordinator, &kmsg.AddPartitionsToTxnRequest{
				Version: 3, TransactionalID: id, ProducerID: spec.ProducerID, ProducerEpoch: spec.ProducerEpoch,
				Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0}}},
			})
			req := client.ProduceRequest(topic, 0, 9, -1, script.Batch(s.Node(leader).UnixMilli(), spec, 1, 100, int(spec.BaseSequence)))
			req.TransactionID = &id
			spec.BaseSequence++
			insist(s, leader, req)
		}
		write()
		insist(s, coordinator, &kmsg.EndTxnRequest{Version: 3, TransactionalID: id, ProducerID: spec.ProducerID, ProducerEpoch: spec.ProducerEpoch, Commit: true})
		write()
		expectRefusedMarker(s, leader, topic, marker)
		s.Stop(leader)
		s.Start(leader)
		s.AwaitLeader(topic, leader)
		expectRefusedMarker(s, leader, topic, marker)
	})
}

// insist repeats a request until it succeeds.
func insist[R kmsg.Response](s *script.Script, node int32, req wire.Request[R]) (resp R) {
	s.ClientAt(node, kmsg.NameForKey(req.Key()), func(c *script.Client) {
		succeeded := c.Retry(100, 100*time.Millisecond, func() bool {
			resp = c.Call(req)
			return wiretap.FirstError(resp) == 0
		})
		s.Must(succeeded, checker.Liveness, "%s keeps failing", kmsg.NameForKey(req.Key()))
	})
	return resp
}

func expectRefusedMarker(s *script.Script, leader int32, topic *client.Topic, marker []byte) {
	s.AwaitHighWatermark(leader, topic, 3)
	s.ClientAt(leader, "late marker", func(c *script.Client) {
		req := &kmsg.WriteTxnMarkersRequest{Version: 2}
		s.NoError(req.ReadFrom(marker), "the captured marker")
		s.Must(c.Code(req) != 0, checker.MarkersMatchDecision, "a late marker has committed the producer's next transaction")
	})
}
