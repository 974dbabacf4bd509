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
		p := wire.NewProducer("payments")
		coordinator := max(insist(s, 4, wire.FindCoordinator(3, 1, p.TxnID)).NodeID, 1)
		p.Adopt(insist(s, coordinator, p.Init(2, 10*time.Minute)))
		leader := 4 + coordinator%3 // a broker other than the coordinator, so that the marker crosses the network
		topic := s.ReplicatedTopic("t", []int32{leader})
		write := func(sequence int32) {
			insist(s, coordinator, p.AddPartitions(3, "t", 0))
			req := client.ProduceRequest(topic, 0, 9, -1, script.Batch(s.Node(leader).UnixMilli(), client.SpecOf(p, sequence), 1, 100, int(sequence)))
			req.TransactionID = &p.TxnID
			insist(s, leader, req)
		}
		write(0)
		insist(s, coordinator, p.End(3, true))
		write(1)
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
