package replication

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// startDeleteRecords asks the node with the given id to delete the records of partition 0 below an offset. The
// last argument is the request's timeout. The request runs in the background, and its outcome appears in the
// returned value.
func startDeleteRecords(s *script.Script, id int32, topic *client.Topic, before int64, within time.Duration) *script.Pending {
	req := wire.DeleteRecords(0, within, topic.Name, 0, before)
	return s.StartRequest(id, "delete records", 2*time.Minute, func(*script.Client) kmsg.Request { return req })
}

// waitingDeletion checks that DeleteRecords waits for every unfenced replica, even one that is outside the ISR
// or has never fetched from this leader.
func waitingDeletion(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "2000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("deleted", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Disconnect(6, 4, 5)
		s.Produce(4, topic, 1, 1, nil)
		s.AwaitISR(topic, 2)
		s.Wait(time.Second)
		a := startDeleteRecords(s, 4, topic, 7, time.Minute)
		s.Wait(3 * time.Second)
		s.Must(!a.Done, checker.ValidLogStart, "DeleteRecords completes while the live replica on node 6 still has the records")
		s.Disconnect(6, 1, 2, 3)
		s.Until("node 6 is fenced", 10*time.Second, func() bool {
			s.Monitor.Refresh()
			return s.Monitor.Quorum.State.Broker(6).Fenced
		})
		s.AwaitResponse(a, time.Second, nil, "DeleteRecords after the only replica that has the records was fenced")
		s.Reconnect()
		s.AwaitEqualLogs(topic, 11)
		// Make node 5 the leader while node 6 cannot reach it. DeleteRecords must wait for node 6, and thus time out,
		// although node 6 has never fetched from node 5.
		s.Wait(time.Second)
		s.Disconnect(6, 5)
		s.Kill(4)
		s.AwaitLeader(topic, 5)
		s.AwaitISR(topic, 1)
		hw, _ := s.HighWatermark(5, topic, 7)
		s.Must(hw == 11, checker.FetchCarriesOffsets, "the high watermark with an ISR of one is %d, want 11", hw)
		a = startDeleteRecords(s, 5, topic, 9, 2*time.Second)
		s.AwaitResponse(a, 10*time.Second, kerr.RequestTimedOut, "a DeleteRecords that a live replica has not applied")
		s.Reconnect()
		s.Start(4)
		s.AwaitEqualLogs(topic, 11)
	})
}

// unrecordedDeletion checks that a leader deletes nothing while it cannot reach the controller. It may have been
// replaced, and its OFFSET_OUT_OF_RANGE would reset a consumer whose records the next leader still has.
func unrecordedDeletion(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("kept", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Disconnect(4, 1, 2, 3)
		a := startDeleteRecords(s, 4, topic, 7, 100*time.Millisecond)
		s.AwaitResponse(a, 10*time.Second, kerr.RequestTimedOut, "a DeleteRecords without the controller")
		start := s.FetchAt(4, topic, 8).LogStartOffset
		s.Must(start == 0, checker.ValidLogStart, "the log starts at %d after a deletion that was not recorded", start)
		s.Reconnect()
		s.AwaitEqualLogs(topic, 10)
	})
}
