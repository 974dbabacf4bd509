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
