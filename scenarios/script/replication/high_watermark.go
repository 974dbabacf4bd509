package replication

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// inheritedBackupAge checks that a new leader reports the records without a backup that its predecessor has
// acknowledged, although they are above its own high watermark.
func inheritedBackupAge(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "60000")
	r.Set("remote.log.storage.system.enable", "true")
	r.Set("remote.storage.backup.records.enable", "true")
	r.Set("remote.storage.backup.interval.ms", "600000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		s.Wait(5 * time.Second) // for the first backup, which is also the last
		topic := s.ReplicatedTopic("inherited", []int32{4, 5, 6})
		s.AwaitHighWatermark(4, topic, 0)
		s.Disconnect(6, 4, 5)
		pending := startProduce(s, 4, topic)
		s.AwaitLogEnd(5, topic, 1)
		s.Wait(time.Second) // for its next fetch
		s.Disconnect(5, 4)
		s.Mend(6, 4)
		s.Until("the record is acknowledged", 40*time.Second, func() bool { return pending.Done && pending.Err == nil && pending.Code == 0 })
		s.Kill(4)
		s.Until("node 5 leads", 30*time.Second, func() bool { return s.Node(5).Incarnation().Node.Replicas()[0].Leads(1) })
		s.AwaitHighWatermark(5, topic, 0)
		stats, _ := s.Node(5).Incarnation().Node.Backup()
		s.Must(stats.Age > 0, checker.BackupComplete, "the new leader reports that every record has a backup")
		s.Reconnect()
		s.Start(4)
		s.AwaitEqualLogs(topic, 1)
	})
}

// startProduce produces one record in the background, with acks=all and a timeout of one minute.
func startProduce(s *script.Script, id int32, topic *client.Topic) *script.Pending {
	return s.StartRequest(id, "ask", 2*time.Minute, func(c *script.Client) kmsg.Request {
		c.ProduceTimeout = time.Minute
		return c.ProduceRequest(topic, 0, 9, -1, c.Batch(1, 20, 0))
	})
}

// shrunkISR checks that removing a silent follower from the ISR commits pending records at once, without
// another Produce or Fetch (KAFKA-13091).
func shrunkISR(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "8000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("shrunk", []int32{4, 5})
		s.Produce(4, topic, -1, 3, nil)
		s.Disconnect(4, 5)
		a := startProduce(s, 4, topic)
		s.AwaitISR(topic, 1)
		s.AwaitResponse(a, time.Second, nil, "Produce after the ISR shrank")
	})
}

// highWatermarkExample checks that the high watermark is the lowest log end offset in the ISR. With the leader
// at offset 5 and followers at 5 and 4, consumers can read up to 4. They can read up to 5 once the slower
// follower catches up.
func highWatermarkExample(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("hw", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 4, nil)
		s.Disconnect(6, 4)
		began := int64(0)
		s.ClientAt(4, "read the clock", func(c *script.Client) { began = c.T.UnixMilli() })
		s.Produce(4, topic, 1, 1, nil)
		s.AwaitLogEnd(5, topic, 5)
		s.Wait(time.Second)
		ends := s.LogEnds(topic)
		s.Must(ends[4] == 5 && ends[5] == 5 && ends[6] == 4, checker.HighWatermarkIsMinimum, "the log end offsets are %v, want 5, 5 and 4", ends)
		hw, n := s.HighWatermark(4, topic, 0)
		s.Must(hw == 4 && n == 4, checker.HighWatermarkIsMinimum, "the high watermark is %d and %d records are readable, want 4 and 4", hw, n)
		s.ClientAt(4, "look up", func(c *script.Client) {
			for _, when := range []int64{began, -3} { // look up by timestamp and by MAX_TIMESTAMP (-3); neither may reveal the uncommitted record
				got := c.ListOffset(topic, when)
				s.Must(got == -1, checker.ReadRecordsStay, "ListOffsets for time %d returns offset %d, which is not committed", when, got)
			}
		})
		s.Reconnect()
		s.AwaitHighWatermark(4, topic, 5)
	})
}

// acksTable checks Produce with acks=1 and acks=all under several values of min.insync.replicas, while the ISR
// shrinks from three replicas to one.
func acksTable(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		min := func(n string) [2]string { return [2]string{"min.insync.replicas", n} }
		one := s.ReplicatedTopic("one", []int32{4, 5, 6})
		two := s.ReplicatedTopic("two", []int32{4, 5, 6}, min("2"))
		three := s.ReplicatedTopic("three", []int32{4, 5, 6}, min("3"))
		for _, topic := range []*client.Topic{one, two, three} {
			s.Produce(4, topic, -1, 1, nil)
		}
		// min.insync.replicas is capped at the replication factor.
		alone := s.ReplicatedTopic("alone", []int32{4}, min("2"))
		s.Produce(4, alone, -1, 1, nil)
		s.AwaitHighWatermark(4, alone, 1)
		// With acks=all, the Produce first times out, because the dead node 5 is still in the ISR. Once node 5 has
		// left, the ISR is below min.insync.replicas=3, so the high watermark still does not move (KIP-966) and the
		// next Produce is refused.
		s.Kill(5)
		s.Produce(4, three, -1, 1, kerr.RequestTimedOut)
		s.AwaitISR(three, 2)
		s.Produce(4, three, -1, 1, kerr.NotEnoughReplicas)
		s.AwaitISR(two, 2)
		s.Produce(4, two, -1, 1, nil)
		s.Kill(6)
		s.AwaitISR(two, 1)
		s.AwaitISR(one, 1)
		s.Produce(4, two, -1, 1, kerr.NotEnoughReplicas)
		s.Produce(4, one, -1, 1, nil) // with min.insync.replicas=1, acks=all succeeds although only the leader is in the ISR
		hw, _ := s.HighWatermark(4, one, 0)
		s.Must(hw == 2, checker.AcksObeyed, "acks=all with min.insync.replicas=1: the high watermark is %d, want 2", hw)
		// With the ISR below min.insync.replicas, an acks=1 write succeeds, but consumers cannot see the record (R1).
		s.Produce(4, two, 1, 1, nil)
		hw, n := s.HighWatermark(4, two, 0)
		s.Must(hw == 2 && n == 2, checker.HighWatermarkIsMinimum,
			"below min.insync.replicas, the high watermark is %d and %d records are readable, want 2 and 2", hw, n)
		s.Start(5)
		s.AwaitHighWatermark(4, two, 3)
		s.Start(6)
		s.AwaitEqualLogs(one, 2)
		s.AwaitEqualLogs(two, 3)
		s.AwaitEqualLogs(three, 2)
	})
}

// ledBefore checks that a re-elected leader ignores follower positions from its earlier epoch, because the
// follower may have truncated since. KIP-320's first attempt had this bug.
func ledBefore(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "60000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("before", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Disconnect(5, 4)
		s.Produce(4, topic, 1, 5, nil)
		s.AwaitLogEnd(6, topic, 15)
		s.Disconnect(4, 1, 2, 3, 6)
		s.AwaitLeader(topic, 5)
		equalOn(s, topic, 10, 5, 6)
		s.Mend(4, 1, 2, 3, 5, 6)
		s.AwaitISR(topic, 3)
		s.AwaitEqualLogs(topic, 10)
		s.Disconnect(6, 4)
		electPreferred(s)
		s.AwaitLeader(topic, 4)
		s.Produce(4, topic, -1, 1, kerr.RequestTimedOut)
		s.Reconnect()
		s.AwaitEqualLogs(topic, 11)
	})
}
