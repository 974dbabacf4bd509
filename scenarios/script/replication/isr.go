package replication

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// steadyStream checks that a follower joins the ISR under continuous writes, although each of its fetches is
// behind the log end.
func steadyStream(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("stream", []int32{4, 5})
		s.Stop(5)
		s.AwaitISR(topic, 1)
		over := false
		rng := s.Rand("stream")
		for range 48 {
			s.Background(s.Node(4).Addr(), "stream", time.Minute, func(c *script.Client) {
				for !over {
					c.Produce(topic, 0, 1, c.Batch(1, 20, 0))
					c.Sleep(time.Duration(rng.Int64N(int64(300 * time.Microsecond))))
				}
			})
		}
		s.Start(5)
		ok := s.Within(time.Second, func() bool { return len(s.Partition(topic).ISR) == 2 })
		over = true
		s.Must(ok, checker.Liveness, "the follower has not joined the ISR %v; the log end offsets are %v", s.Partition(topic).ISR, s.LogEnds(topic))
	})
}

// deafController drops a request to remove a follower from the ISR. The controller could still elect that
// follower, so the leader must not commit records without it, and must retry the request.
func deafController(r *harness.Run) {
	r.Set("broker.session.timeout.ms", "60000")
	r.Set("replica.lag.time.max.ms", "2000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("deaf", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Stop(6)
		s.AwaitISR(topic, 2)
		s.Disconnect(4, 1, 2, 3, 5)
		s.Produce(4, topic, -1, 1, kerr.RequestTimedOut)
		s.Mend(4, 1, 2, 3)
		s.AwaitISR(topic, 1)
		s.AwaitHighWatermark(4, topic, 11)
		s.Reconnect()
		s.Start(6)
		s.AwaitEqualLogs(topic, 11)
	})
}
