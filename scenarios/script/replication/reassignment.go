package replication

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// shrinkingReassignment checks that a reassignment to fewer replicas removes a replica only when all remaining
// ones are in sync (invariant I33).
func shrinkingReassignment(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("fewer", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Stop(5)
		s.AwaitISR(topic, 2)
		s.Reassign(topic, []int32{4, 5})
		s.Wait(3 * time.Second)
		p := s.Partition(topic)
		waiting := len(p.Removing) == 1 && len(p.ISR) == 2
		s.Must(waiting, checker.ReassignmentWaitsForISR, "the reassignment should wait while node 5 is down: removing %v, ISR %v, replicas %v",
			p.Removing, p.ISR, p.Replicas)
		s.Start(5)
		s.Until("it ends", time.Minute, func() bool { return len(s.Partition(topic).Replicas) == 2 })
		s.AwaitEqualLogs(topic, 10)
	})
}

// reassignment checks that old replicas serve until the new ones have caught up, and that offsets are
// preserved. A cancellation restores the original replicas.
func reassignment(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("move", []int32{4, 5})
		s.Produce(4, topic, -1, 100, nil)
		// Node 6 cannot fetch, so the reassignment lasts until it is cancelled.
		s.Disconnect(6, 4)
		s.Reassign(topic, []int32{6, 2})
		s.Wait(2 * time.Second)
		p := s.Partition(topic)
		s.Must(len(p.Adding) == 2 && len(p.Removing) == 2, checker.ReassignmentsWork,
			"the reassignment adds %v and removes %v, want two of each", p.Adding, p.Removing)
		s.Must(p.Leader == 4, checker.ReassignmentsWork, "node %d leads while the new replicas are empty", p.Leader)
		s.Produce(4, topic, -1, 10, nil)
		s.Reassign(topic, nil)
		s.Until("the reassignment is cancelled", 10*time.Second, func() bool {
			p := s.Partition(topic)
			return len(p.Adding)+len(p.Removing) == 0 && len(p.Replicas) == 2 && p.Replicas[0] == 4
		})
		s.Wait(2 * time.Minute)
		ends := s.LogEnds(topic)
		s.Must(len(ends) == 2, checker.FilesMatchTopicID, "the replicas of the cancelled reassignment still exist: %v", ends)
		s.Reconnect()
		s.Reassign(topic, []int32{6, 2})
		s.Until("it ends", time.Minute, func() bool {
			p := s.Partition(topic)
			return len(p.Adding)+len(p.Removing) == 0 && len(p.Replicas) == 2 && p.Replicas[0] == 6
		})
		s.AwaitLeader(topic, 6, 2)
		s.AwaitEqualLogs(topic, 110)
		hw, n := s.HighWatermark(s.Partition(topic).Leader, topic, 0)
		s.Must(hw == 110 && n == 110, checker.ReassignmentsWork, "the high watermark is %d and %d records are readable, want 110 and 110", hw, n)
		s.Until("the old replicas' directories are deleted", 2*time.Minute, func() bool { ends := s.LogEnds(topic); return len(ends) == 2 })
	})
}

// keptReassignment checks a reassignment whose only in-sync replica is an added one. Cancelling it would drop
// the only complete log, and is rejected (docs/decisions/0009). A new target without that replica is rejected
// too, even if unclean elections are allowed.
func keptReassignment(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("kept", []int32{4})
		bold := s.ReplicatedTopic("bold", []int32{4}, [2]string{"unclean.leader.election.enable", "true"})
		s.Produce(4, topic, -1, 20, nil)
		s.Disconnect(6, 4, 5)
		s.Reassign(topic, []int32{5, 6})
		s.Reassign(bold, []int32{5, 6})
		s.AwaitISR(topic, 2)
		s.AwaitISR(bold, 2)
		s.Kill(4)
		s.AwaitISR(topic, 1)
		s.AwaitLeader(topic, 5)
		s.AwaitLeader(bold, 5)
		s.Produce(5, topic, -1, 5, nil)
		s.ReassignAt(5, topic, nil, kerr.InvalidReplicaAssignment)
		s.ReassignAt(5, topic, []int32{4, 6}, kerr.InvalidReplicaAssignment)
		s.ReassignAt(5, bold, []int32{4, 6}, kerr.InvalidReplicaAssignment)
		s.Produce(5, topic, -1, 5, nil)
		s.Reconnect()
		s.Start(4)
		s.AwaitReplicas(topic, time.Minute, 5, 6)
		s.AwaitEqualLogs(topic, 30)
	})
}

// takenBackUncleanly cancels a reassignment whose only in-sync replica is an added one, with unclean elections
// allowed. The new leader may then lack committed records.
func takenBackUncleanly(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("back", []int32{4}, [2]string{"unclean.leader.election.enable", "true"})
		s.Produce(4, topic, -1, 20, nil)
		s.Disconnect(6, 4, 5)
		s.Reassign(topic, []int32{5, 6})
		s.AwaitISR(topic, 2)
		s.Kill(4)
		s.AwaitISR(topic, 1)
		s.AwaitLeader(topic, 5)
		s.Produce(5, topic, -1, 5, nil)
		s.Disconnect(4, 5)
		s.Start(4)
		s.ReassignAt(5, topic, nil, nil)
		s.AwaitLeader(topic, 4)
		s.Reconnect()
		s.AwaitEqualLogs(topic, 20)
	})
}

// failedOverReassignment checks that a reassignment survives a controller failover, and that the new
// controller can cancel it. The cancellation must delete the added replica completely (see bug B79 in
// testdata/mutants).
func failedOverReassignment(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("over", []int32{4, 5})
		s.Produce(4, topic, -1, 20, nil)
		s.Disconnect(6, 4, 5)
		s.Reassign(topic, []int32{4, 6})
		s.Until("the new replica has its directory", 20*time.Second, func() bool { return len(s.LogEnds(topic)) == 3 })
		first := s.Cluster.Controller()
		s.Kill(first.ID)
		s.AwaitOtherController(first, 30*time.Second)
		p := s.Partition(topic)
		s.Must(slices.Equal(p.Adding, []int32{6}) && slices.Equal(p.Removing, []int32{5}) && p.Leader == 4, checker.ReassignmentsWork,
			"the controller failover changed the reassignment: adding %v, removing %v, leader %d", p.Adding, p.Removing, p.Leader)
		s.Produce(4, topic, -1, 5, nil)
		s.Wait(2 * time.Second) // Let node 4 learn of the new controller. A request forwarded to the killed one would have an unknown outcome.
		s.Reassign(topic, nil)
		s.AwaitReplicas(topic, 20*time.Second, 4, 5)
		s.Reconnect()
		s.Until("the new replica's directory is deleted", 2*time.Minute, func() bool { return len(s.LogEnds(topic)) == 2 })
		s.Must(s.World.Probes()["reassignment-cancelled-after-failover"] == 1, checker.ReassignmentsWork, "the next controller did not cancel the reassignment")
		s.Start(first.ID)
		s.AwaitEqualLogs(topic, 25)
	})
}

// waitingReassignment checks that a reassignment waits until min.insync.replicas of its target replicas are in
// sync. Until then, the departing replica holds one of only two copies of acknowledged records.
func waitingReassignment(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("waits", []int32{4, 5}, [2]string{"min.insync.replicas", "2"})
		s.Produce(4, topic, -1, 10, nil)
		s.Stop(6)
		s.Reassign(topic, []int32{4, 6})
		s.Kill(4)
		s.AwaitLeader(topic, 5)
		s.Start(6)
		s.Until("the added replica joins the ISR", 30*time.Second, func() bool { return slices.Contains(s.Partition(topic).ISR, 6) })
		s.Wait(3 * time.Second)
		p := s.Partition(topic)
		waiting := slices.Equal(p.Removing, []int32{5}) && len(p.ISR) == 2
		s.Must(waiting, checker.ReassignmentWaitsForISR, "the reassignment should wait while node 4 is down: ISR %v, replicas %v, removing %v",
			p.ISR, p.Replicas, p.Removing)
		s.Start(4)
		s.Until("it ends", time.Minute, func() bool { return len(s.Partition(topic).Replicas) == 2 })
		s.AwaitEqualLogs(topic, 10)
	})
}

// The amount of data and the throttle rate for throttledReplicas. Brokers measure the rate over ten seconds,
// which allows an initial burst of 10*throttledRate bytes.
const (
	throttledRecords = 60
	throttledBytes   = 1000
	throttledRate    = 1000 // bytes per second
)

// throttledReplicas checks the leader's and the follower's replication throttle. A lagging replica catches up
// at no more than the rate, and ISR members are not throttled.
func throttledReplicas(r *harness.Run) {
	r.Set("replica.fetch.max.bytes", fmt.Sprint(throttledBytes))
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		setRate(s, 4, "leader.replication.throttled.rate")
		setRate(s, 6, "follower.replication.throttled.rate")
		checkThrottle(s, "out", [2]string{"leader.replication.throttled.replicas", "0:4"})
		checkThrottle(s, "in", [2]string{"follower.replication.throttled.replicas", "0:6"})
	})
}

// setRate sets a throttle rate on one broker, as kafka-reassign-partitions --throttle does.
func setRate(s *script.Script, id int32, rate string) {
	s.ClientAt(id, "limit", func(c *script.Client) {
		c.Alter(kmsg.ConfigResourceTypeBroker, fmt.Sprint(id), [2]string{rate, fmt.Sprint(throttledRate)})
	})
}

// checkThrottle creates and fills a topic with the given throttled-replicas setting. It then adds a replica,
// and checks that the replica catches up no faster than throttledRate allows.
func checkThrottle(s *script.Script, name string, setting [2]string) {
	topic := s.ReplicatedTopic(name, []int32{4, 5}, setting)
	s.Produce(4, topic, -1, 1, nil)
	s.ClientAt(4, "produce", func(c *script.Client) {
		for i := range throttledRecords {
			c.Write(topic, 0, -1, c.Batch(1, throttledBytes, i))
		}
	})
	s.Reassign(topic, []int32{4, 5, 6})
	began := s.World.Now()
	for range 10 {
		s.Wait(2 * time.Second)
		s.AwaitResponse(startProduce(s, 4, topic), time.Second, nil, "a Produce request that waits only for ISR members")
	}
	s.Until(name+" has its third replica", 2*time.Minute, func() bool { return len(s.Partition(topic).ISR) == 3 })
	took := s.World.Now().Sub(began)
	// Allow for the ten-second burst, one more fetch, and rounding to one-second windows.
	least := time.Duration(throttledRecords*throttledBytes/throttledRate-10-1-5) * time.Second
	s.Must(took >= least, checker.ReassignmentsWork,
		"%s: %d bytes are copied in %v, faster than the throttle of %d bytes a second", name, throttledRecords*throttledBytes, took, throttledRate)
	s.AwaitEqualLogs(topic, 1+throttledRecords+10)
}

// ledReassignment checks that a reassignment does not complete early (I33). The last ISR member is a replica
// that the reassignment adds, and it is down. The unclean election of another replica must not complete the
// reassignment, because the added one is then out of sync.
func ledReassignment(r *harness.Run) {
	r.Set("unclean.leader.election.interval.ms", "600000")
	script.Cluster(r, script.SixNodes(0), func(s *script.Script) {
		topic := s.ReplicatedTopic("led", []int32{4, 5}, [2]string{"min.insync.replicas", "2"}, [2]string{"unclean.leader.election.enable", "true"})
		s.Produce(4, topic, -1, 10, nil)
		s.Stop(6)
		s.Reassign(topic, []int32{4, 6})
		s.Kill(4)
		s.AwaitLeader(topic, 5)
		s.Start(6)
		s.Until("the added replica joins the ISR", 30*time.Second, func() bool { return slices.Contains(s.Partition(topic).ISR, 6) })
		s.Kill(5)
		s.AwaitISR(topic, 1)
		s.Kill(6)
		s.AwaitNoLeader(topic)
		p := s.Partition(topic)
		s.Must(slices.Equal(p.ISR, []int32{6}) && slices.Equal(p.Removing, []int32{5}), checker.StepsSucceed,
			"the ISR is %v and %v is being removed, want [6] and [5]", p.ISR, p.Removing)
		s.Start(4)
		s.AwaitLeader(topic, 4)
		p = s.Partition(topic)
		s.Must(len(p.Replicas) == 3, checker.ReassignmentWaitsForISR, "the reassignment ended early with the replicas %v and the ISR %v", p.Replicas, p.ISR)
		s.Start(5, 6)
		s.Until("it ends", time.Minute, func() bool { return len(s.Partition(topic).Replicas) == 2 })
		s.AwaitEqualLogs(topic, 10)
	})
}
