package replication

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/wiretap"
	"seedlog/scenarios/script"
)

// pipelinedTimeouts sends three Produce requests on one connection. The first and the last wait for different followers.
func pipelinedTimeouts(r *harness.Run) {
	const timeout = 10 * time.Second
	r.Set("broker.session.timeout.ms", "120000")
	r.Set("replica.lag.time.max.ms", "120000")
	r.Set("partial.failure.timeout.ms", "0")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		first, second := s.ReplicatedTopic("first", []int32{4, 5}), s.ReplicatedTopic("second", []int32{4, 6})
		alone := s.ReplicatedTopic("alone", []int32{4})
		produce := func(want *kerr.Error) *script.Pending {
			s.Disconnect(4, 5, 6)
			return s.Background(s.Node(4).Addr(), "pipeline", time.Minute, func(c *script.Client) {
				for _, topic := range []*client.Topic{first, alone, second} {
					req := client.ProduceRequest(topic, 0, 9, -1, c.Batch(1, 20, 0))
					req.TimeoutMillis = int32(timeout.Milliseconds())
					c.Post(req)
					c.Sleep(100 * time.Millisecond)
				}
				for _, code := range []*kerr.Error{want, nil, want} {
					_, resp, err := c.Plain.Conn.Receive(c.T, c.T.Now().Add(time.Minute))
					c.NoError(err, "Produce")
					c.ExpectCode(wiretap.FirstError(resp), code, "a pipelined Produce")
				}
			})
		}

		// Kafka would read the last request only after the other responses, so its timeout begins there.
		slow := produce(nil)
		s.Wait(timeout * 6 / 10)
		s.Mend(4, 5)
		s.Wait(timeout * 6 / 10)
		s.Mend(4, 6)
		s.Until("the responses", timeout, func() bool { return slow.Done })

		stuck := produce(kerr.RequestTimedOut)
		s.Must(s.Within(timeout*11/10, func() bool { return stuck.Done }), checker.TimelyResponses, "a request waits again after an earlier one has timed out")
		s.Reconnect()
	})
}
