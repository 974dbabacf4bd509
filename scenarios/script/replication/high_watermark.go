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

// cleanlyBehind stops a follower while it catches up. Its stored high watermark must be limited to its own log
// end (I14).
func cleanlyBehind(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "2000")
	r.Set("replica.fetch.max.bytes", "1")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("behind", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Disconnect(6, 4, 5)
		s.Produce(4, topic, 1, 1, nil) // make node 6 lag, because a caught-up follower stays in the ISR even without fetching
		s.AwaitISR(topic, 2)
		s.Produce(4, topic, -1, 39, nil)
		s.Mend(6, 4, 5)
		// With replica.fetch.max.bytes=1, node 6 fetches one batch at a time. The first response already carries the
		// leader's high watermark of 50, far above node 6's log end.
		s.World.Run(func() bool { return s.Aborted() || s.LogEnds(topic)[6] > 10 }, 20*time.Second)
		s.Cut(6, 4, 5)
		s.Stop(6)
		end := s.LogEnds(topic)[6]
		s.Must(end > 10 && end < 50, checker.StepsSucceed, "node 6 ends at %d, but should have been stopped while it was catching up", end)
		s.Reconnect()
		s.Start(6)
		s.AwaitEqualLogs(topic, 50)
	})
}

// silentFollower checks that a new leader does not advance the high watermark before every ISR member has
// fetched.
func silentFollower(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "60000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("silent", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Disconnect(6, 4, 5)
		s.Produce(4, topic, 1, 5, nil)
		s.AwaitLogEnd(5, topic, 15)
		s.Kill(4)
		s.AwaitLeader(topic, 5)
		s.Produce(5, topic, -1, 1, kerr.RequestTimedOut)
		hw, n := s.HighWatermark(5, topic, 0)
		s.Must(hw == 10 && n == 10, checker.HighWatermarkWaitsForISR,
			"the high watermark is %d and %d records are readable, but node 6 is in the ISR %v and ends at %d",
			hw, n, s.Partition(topic).ISR, s.LogEnds(topic)[6])
		s.Reconnect()
		s.AwaitHighWatermark(5, topic, 16)
		s.Start(4)
		s.AwaitEqualLogs(topic, 16)
	})
}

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

// killedFollower checks that the leader stops waiting for a fenced follower at once, not after
// replica.lag.time.max.ms.
func killedFollower(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "60000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("killed", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 3, nil)
		s.Kill(5)
		a := startProduce(s, 4, topic)
		s.AwaitISR(topic, 2)
		s.AwaitResponse(a, time.Second, nil, "Produce after the follower left the ISR")
	})
}

// hiddenRecords checks that a waiting Fetch completes when the high watermark advances, without another
// append.
func hiddenRecords(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "60000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("hidden", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Disconnect(6, 4, 5)
		s.Produce(4, topic, 1, 3, nil)
		const maxWait = time.Minute
		fetch := s.Background(s.Node(4).Addr(), "wait", 2*maxWait, func(c *script.Client) {
			got := c.Await(topic, 0, 10, maxWait)
			s.ExpectCode(got.ErrorCode, nil, "fetch")
			s.Must(len(got.Batches) > 0, checker.TimelyResponses, "a delayed fetch returns no records, although some were committed while it waited")

		})
		s.Wait(3 * time.Second)
		s.Must(!fetch.Done, checker.ReadRecordsStay, "a delayed fetch completes before its records are committed")
		s.Reconnect()
		s.AwaitHighWatermark(4, topic, 13)
		s.AwaitResponse(fetch, time.Second, nil, "Fetch after the records were committed")
	})
}

// demotedLeader checks that delayed requests fail as soon as their broker loses leadership (KAFKA-2960).
func demotedLeader(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("demoted", []int32{4, 5, 6})
		s.Kill(4)
		s.AwaitLeader(topic, 5)
		s.Start(4)
		s.AwaitISR(topic, 3)
		s.Disconnect(5, 4, 6)
		a := startProduce(s, 5, topic)
		s.Wait(500 * time.Millisecond)
		s.Must(!a.Done, checker.AcksObeyed, "a Produce with acks=all returned code %d before any follower had the record", a.Code)
		electPreferred(s)
		s.AwaitLeader(topic, 4)
		s.AwaitResponse(a, time.Second, kerr.NotLeaderForPartition, "Produce after another leads")
		s.Reconnect()
		s.AwaitEqualLogs(topic, 0)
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

// syncedFollowers checks that, with acks=all and flush.messages=1, only records that a follower has synced
// count as replicated.
func syncedFollowers(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("synced", []int32{4, 5, 6}, [2]string{"flush.messages", "1"}, [2]string{"min.insync.replicas", "2"})
		s.Produce(4, topic, -1, 8, nil)
		s.PowerOff(5, 6)
		s.Kill(4)
		s.Start(4, 5, 6)
		s.AwaitEqualLogs(topic, 8)
	})
}
