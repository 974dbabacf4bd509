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
	"seedlog/sim/simdisk"
)

// truncationAfterFailover checks that a returning leader truncates its 200 unreplicated records, at the offset that
// the leader epochs give (KIP-101).
func truncationAfterFailover(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "30000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("cut", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 100, nil)
		s.Disconnect(4, 5, 6)
		s.Produce(4, topic, 1, 200, nil)
		ends := s.LogEnds(topic)
		s.Must(ends[4] == 300 && ends[5] == 100 && ends[6] == 100, checker.TruncationByEpoch, "unexpected log end offsets %v", ends)
		s.Kill(4)
		s.Reconnect()
		s.AwaitLeader(topic, 5, 6)
		leader := s.Partition(topic).Leader
		s.Produce(leader, topic, -1, 50, nil)
		s.Start(4)
		s.AwaitEqualLogs(topic, 150)
		s.Must(s.World.Probes()["log-truncated"] > 0, checker.TruncationByEpoch, "nothing was truncated")
	})
}

// shortenedReplica checks how a follower handles a Fetch response with a diverging epoch: it must truncate its
// log and ignore the rest of the response. It must then learn the high watermark without further writes, or
// its consumers would wait.
func shortenedReplica(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "60000")
	r.Set("replica.high.watermark.checkpoint.interval.ms", "3600000")
	r.Set("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("shortened", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Disconnect(5, 4, 6)
		s.Produce(4, topic, 1, 2, nil)
		s.AwaitLogEnd(6, topic, 12)
		s.Kill(4, 6)
		s.Reconnect()
		s.AwaitLeader(topic, 5)
		s.Start(6)
		s.AwaitISR(topic, 2)
		s.AwaitHighWatermark(6, topic, 10)
		s.Start(4)
		s.AwaitEqualLogs(topic, 10)
	})
}

// electPreferred requests a preferred leader election for all partitions.
func electPreferred(s *script.Script) {
	s.ClientAt(1, "elect", func(c *script.Client) { c.Call(&kmsg.ElectLeadersRequest{Version: 2, TimeoutMillis: 10_000}) })
}

// twoFailovers checks KIP-279 (KAFKA-6361). Replica A has more records of the first epoch than replica B. B is
// elected and writes its own records at those offsets, and then A is elected. Only the leader epochs show
// where the two logs diverge.
func twoFailovers(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "60000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("failovers", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Disconnect(5, 4, 6)
		s.Produce(4, topic, 1, 5, nil)
		s.AwaitLogEnd(6, topic, 15)
		s.Kill(4)
		s.AwaitLeader(topic, 5)
		expectEpochStart(s, 5, topic, 10)
		s.Produce(5, topic, 1, 6, nil)
		s.Kill(5)
		s.AwaitLeader(topic, 6)
		s.Reconnect()
		s.Produce(6, topic, 1, 2, nil)
		s.Start(5)
		s.AwaitISR(topic, 2)
		s.Produce(6, topic, -1, 1, nil)
		s.Monitor.Check()
		equalOn(s, topic, 18, 5, 6)
		s.Start(4)
		s.AwaitEqualLogs(topic, 18)
	})
}

// demotedWhileWriting demotes a leader during a slow write. As a follower, it must wait for that write to
// finish, and then fetch from the resulting log end offset.
func demotedWhileWriting(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("demoted", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Node(4).Disk.HoldFor(simdisk.OpWrite, 10*time.Second, script.IsSegmentOf(topic))
		startProduce(s, 4, topic)
		startProduce(s, 4, topic) // waits for the log's write lock, which the slow write holds
		s.Disconnect(4, 1, 2, 3)
		s.Node(4).Disk.CalmDown()
		s.AwaitLeader(topic, 5)
		s.Reconnect()
		s.Wait(12 * time.Second)
		s.Produce(5, topic, -1, 5, nil)
		s.AwaitEqualLogs(topic, 15)
	})
}

// readAfterTruncation checks reads after a truncation, when batches of another size have reused the offsets.
func readAfterTruncation(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "60000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("cut", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 2, nil)
		s.Disconnect(4, 5, 6)
		s.Produce(4, topic, 1, 12, nil)
		s.Disconnect(4, 1, 2, 3)
		s.AwaitLeader(topic, 5)
		s.Produce(5, topic, -1, 1, nil)
		s.ClientAt(5, "produce", func(c *script.Client) { c.Produce(topic, 0, -1, c.Batch(3, 200, 0)) })
		s.Reconnect()
		s.AwaitEqualLogs(topic, 6)
		electPreferred(s)
		s.AwaitLeader(topic, 4)
		s.Wait(2 * time.Second)
		got := s.FetchAt(4, topic, 4).Batches
		s.Must(len(got) > 0 && got[0].Base == 3, checker.FetchesComplete, "a fetch at offset 4 does not begin with the batch at offset 3")
	})
}

// unknownEpoch checks KIP-279 for a follower that has no records of the diverging epoch that the leader
// returns. The follower must truncate all its later epochs, although the returned end offset is beyond its own
// log end. To set this up, three successive leaders each append different records after the same first ten.
func unknownEpoch(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "60000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		// With this setting, replicas that leave the ISR enter the ELR and can still be elected.
		topic := s.ReplicatedTopic("unknown", []int32{4, 5, 6}, [2]string{"min.insync.replicas", "3"})
		s.Produce(4, topic, -1, 10, nil)
		s.Stop(4)
		s.AwaitLeader(topic, 5)
		s.Produce(5, topic, 1, 10, nil)
		s.AwaitLogEnd(6, topic, 20)
		s.Disconnect(4, 5, 6)
		s.Start(4)
		s.Stop(6)
		s.StopAhead(5)
		s.AwaitLeader(topic, 4)
		s.Produce(4, topic, 1, 5, nil)
		s.Start(6)
		s.StopAhead(4)
		s.AwaitLeader(topic, 6)
		s.Produce(6, topic, 1, 2, nil)
		s.Reconnect()
		s.Start(4, 5)
		s.AwaitEqualLogs(topic, 22)
	})
}

// expectEpochStart checks that the leader, node id, reports `at` as the start offset of its epoch even before
// its first append (KAFKA-7415).
func expectEpochStart(s *script.Script, id int32, topic *client.Topic, at int64) {
	epoch := s.Partition(topic).LeaderEpoch
	s.ClientAt(id, "OffsetForLeaderEpoch", func(c *script.Client) {
		got := c.CallFresh(wire.EpochEnds(4, topic.Name, 0, -1, epoch)).Topics[0].Partitions[0]
		s.ExpectCode(got.ErrorCode, nil, "OffsetForLeaderEpoch")
		s.Must(got.LeaderEpoch == epoch && got.EndOffset == at, checker.ValidEpochCache,
			"OffsetForLeaderEpoch for epoch %d returns epoch %d with end offset %d, want end offset %d", epoch, got.LeaderEpoch, got.EndOffset, at)
	})
}

// equalOn waits until the replicas on nodes a and b have identical logs with the given end offset.
func equalOn(s *script.Script, topic *client.Topic, end int64, a, b int32) {
	s.Until("two replicas are equal", 20*time.Second, func() bool {
		ends := s.LogEnds(topic)
		p := *s.Partition(topic)
		p.Replicas = []int32{a, b}
		return ends[a] == end && ends[b] == end && s.Monitor.Replicas.Differ(&p) == ""
	})
}

// idleThenElected checks KAFKA-15510. An idle follower becomes the leader, appends unreplicated records, and
// follows again. It must fetch with the epoch of its last record.
func idleThenElected(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "60000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("idle", []int32{4, 5})
		s.Produce(4, topic, -1, 10, nil)
		s.Wait(3 * time.Second)
		s.Kill(4)
		s.AwaitLeader(topic, 5)
		s.Start(4)
		s.AwaitISR(topic, 2)
		s.Disconnect(5, 4)
		s.Produce(5, topic, 1, 3, nil)
		electPreferred(s)
		s.AwaitLeader(topic, 4)
		s.Produce(4, topic, 1, 5, nil)
		s.Reconnect()
		s.Produce(4, topic, -1, 1, nil)
		s.Monitor.Check()
		s.AwaitEqualLogs(topic, 16)
	})
}

// fencedReaders checks the leader epoch in a consumer's Fetch (KIP-320). An epoch older than the broker's gets
// FENCED_LEADER_EPOCH, and a newer one gets UNKNOWN_LEADER_EPOCH. A consumer that has read records that were
// later truncated learns where the logs diverge.
func fencedReaders(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "60000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("fenced", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		before := s.Partition(topic).LeaderEpoch
		s.Disconnect(4, 1, 2, 3, 5, 6)
		s.Produce(4, topic, 1, 5, nil)
		s.AwaitLeader(topic, 5, 6)
		p := s.Partition(topic)
		leader := p.Leader
		now := p.LeaderEpoch
		s.Produce(leader, topic, -1, 3, nil)
		ask := func(id int32, offset int64, current, last int32, want *kerr.Error) (got script.Fetched) {
			s.ClientAt(id, "fetch", func(c *script.Client) {
				req, part := c.FetchRequest(topic, 0, offset, 0)
				req.Version = 12
				part.CurrentLeaderEpoch, part.LastFetchedEpoch = current, last
				got = c.FetchWith(req)
				s.ExpectCode(got.ErrorCode, want, "fetch")
			})
			return got
		}
		ask(leader, 10, before, before, kerr.FencedLeaderEpoch)
		ask(leader, 10, now+1, before, kerr.UnknownLeaderEpoch)
		ask(4, 10, now, before, kerr.UnknownLeaderEpoch)
		ask(11-leader, 10, before, before, kerr.FencedLeaderEpoch) // 11-leader is the follower, node 5 or 6; followers also fence old epochs (KIP-392)
		got := ask(leader, 10, now, before, nil)
		continues := got.DivergingEpoch.Epoch < 0 && len(got.Batches) == 3
		s.Must(continues, checker.ReadRecordsStay,
			"a fetch at the divergence point gets %d batches and the diverging epoch %d, want 3 batches and no divergence",
			len(got.Batches), got.DivergingEpoch.Epoch)
		got = ask(leader, 12, now, before, nil)
		s.Must(got.DivergingEpoch.Epoch == before && got.DivergingEpoch.EndOffset == 10 && len(got.Batches) == 0, checker.ReadRecordsStay,
			"a fetch beyond the divergence point gets the diverging epoch %d with end offset %d and %d batches, want the old epoch, 10 and none",
			got.DivergingEpoch.Epoch, got.DivergingEpoch.EndOffset, len(got.Batches))
		s.ClientAt(leader, "epochs", func(c *script.Client) {
			epoch, end := c.EpochEnd(topic, before)
			s.Must(epoch == before && end == 10, checker.ValidEpochCache,
				"OffsetForLeaderEpoch returns epoch %d with end offset %d, want the old epoch and 10", epoch, end)
		})
		s.Reconnect()
		s.AwaitEqualLogs(topic, 13)
	})
}

// olderLeader checks that a follower discards a late Fetch response from its previous leader.
func olderLeader(r *harness.Run) {
	r.Set("replica.fetch.wait.max.ms", "10000")
	r.Set("replica.lag.time.max.ms", "60000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("older", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Wait(time.Second)
		s.Disconnect(4, 1, 2, 3) // node 4 is disconnected from the controllers only, so it still answers fetches from nodes 5 and 6
		s.AwaitLeader(topic, 5)
		s.Wait(time.Second)
		s.Produce(4, topic, 1, 3, nil)
		s.Wait(time.Second)
		s.Produce(5, topic, -1, 2, nil)
		s.Reconnect()
		s.AwaitEqualLogs(topic, 12)
	})
}
