package replication

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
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
