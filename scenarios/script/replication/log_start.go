package replication

import (
	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// retryAfterDeletion checks a producer's retries of batches whose offsets have been deleted. Node 4 restarts
// with a stale high watermark and a log that ends at the new leader's log start offset, or one record later.
// When node 4 leads again, it must treat the retry of a committed batch as a duplicate, and append the retry
// of an uncommitted one.
func retryAfterDeletion(r *harness.Run) {
	r.Set("replica.high.watermark.checkpoint.interval.ms", "3600000")
	r.Set("replica.lag.time.max.ms", "60000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		kept := s.ReplicatedTopic("kept", []int32{4, 5})
		truncated := s.ReplicatedTopic("cut", []int32{4, 5})
		lost := s.ReplicatedTopic("lost", []int32{4, 5})
		topics := []*client.Topic{kept, truncated, lost}
		var batch []byte
		send := func(topic *client.Topic, acks int16, want int64) {
			s.ClientAt(4, "produce", func(c *script.Client) {
				if batch == nil {
					id := c.ProducerID()
					batch = script.Batch(c.T.UnixMilli(), client.BatchSpec{ProducerID: id}, 1, 100, 0)
				}
				a := c.Produce(topic, 0, acks, batch)
				accepted := a.Code == 0 && a.Base == want
				s.Must(accepted, checker.ProducerStateMatchesLog, "the batch for %s got %s at offset %d, expected %d",
					topic.Name, client.CodeName(a.Code), a.Base, want)
			})
		}
		send(kept, -1, 0)
		send(truncated, -1, 0)
		s.Disconnect(4, 5)
		s.Produce(4, truncated, 1, 1, nil)
		send(lost, 1, 0)
		s.Kill(4)
		s.Reconnect()
		for _, topic := range topics {
			s.AwaitLeader(topic, 5)
		}
		s.Produce(5, lost, -1, 1, nil)
		for _, topic := range topics {
			s.AwaitHighWatermark(5, topic, 1)
			s.DeleteRecordsAt(5, topic, 1)
		}
		s.Start(4)
		for _, topic := range topics {
			s.AwaitISR(topic, 2)
		}
		s.Stop(5)
		for _, topic := range topics {
			s.AwaitLeader(topic, 4)
		}
		send(kept, -1, 0)
		send(truncated, -1, 0)
		send(lost, -1, 1)
	})
}
