package replication

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/node/offsetgap"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// uncleanOff checks that, without unclean elections, a partition waits for the only complete replica.
func uncleanOff(r *harness.Run) { unclean(r, "false") }

// uncleanOn checks that, with unclean elections, an out-of-sync replica takes over from a failed leader, and
// the records that only the old leader had are lost.
func uncleanOn(r *harness.Run) { unclean(r, "true") }

func unclean(r *harness.Run, allowed string) {
	r.Set("replica.lag.time.max.ms", "1000")
	r.Set("unclean.leader.election.interval.ms", "500")
	script.Cluster(r, script.SixNodes(0), func(s *script.Script) {
		topic := s.ReplicatedTopic("unclean", []int32{4, 5, 6}, [2]string{"unclean.leader.election.enable", allowed})
		s.Produce(4, topic, -1, 10, nil)
		s.Disconnect(4, 5, 6)
		s.Produce(4, topic, 1, 1, nil) // makes the followers lag; caught-up followers would stay in the ISR even without fetching
		s.AwaitISR(topic, 1)
		s.Produce(4, topic, -1, 9, nil)
		s.Kill(4)
		s.Reconnect()
		if allowed == "true" {
			s.AwaitLeader(topic, 5, 6)
			s.Produce(s.Partition(topic).Leader, topic, -1, 3, nil)
			s.Start(4)
			s.AwaitEqualLogs(topic, 13)
			s.Must(s.Node(4).HasSetAside("unclean-0", 19), checker.AckedRecordsStay, "node 4 has not set its committed records aside")
			return
		}
		s.Wait(10 * time.Second)
		p := s.Partition(topic)
		s.Must(p.Leader == -1 && len(p.ISR) == 1, checker.ElectionsPermitted,
			"the leader is %d and the ISR %v, want no leader and one ISR member", p.Leader, p.ISR)
		s.Start(4)
		s.AwaitLeader(topic, 4)
		s.AwaitEqualLogs(topic, 20)
	})
}

// controlledShutdown checks that leadership moves before the node stops, and the partition is
// unavailable for a second at most.
func controlledShutdown(r *harness.Run) {
	r.Set("controller.quorum.fetch.timeout.ms", "10000") // This long timeout must not slow the failover, because a quorum leader resigns when it shuts down.
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("shutdown", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		began := s.World.Now()
		moved := time.Duration(-1)
		inc := s.Node(4).Incarnation()
		s.Node(4).Stop()
		s.Until("leadership moves", 20*time.Second, func() bool {
			p := s.Partition(topic)
			if p.Leader != 4 && p.Leader >= 0 {
				moved = s.World.Now().Sub(began)
			}
			return moved >= 0
		})
		ended, _ := inc.Ended()
		s.Must(!ended, checker.ShutdownMovesLeaders, "the node exited before its leadership moved")
		s.Must(moved <= time.Second, checker.ShutdownMovesLeaders, "leadership moved after %v, want at most 1s", moved)
		s.AwaitStop(4, inc)
		p := s.Partition(topic)
		s.Must(len(p.ISR) == 2, checker.ValidISR, "the ISR is %v after the shutdown of node 4, want 2 members", p.ISR)
		s.Produce(p.Leader, topic, -1, 10, nil)
		s.Start(4)
		s.AwaitEqualLogs(topic, 20)
		c := s.AwaitAnyController()
		inc = c.Incarnation()
		c.Stop()
		s.Until("another controller leads", 5*time.Second, func() bool {
			now := s.Cluster.Controller()
			return now != nil && now != c
		})
		s.AwaitStop(c.ID, inc)
	})
}

// electedByHand checks a manual unclean election for a leaderless partition (KIP-460). The log continues from
// the remaining replica, after the gap of a quiet partition.
func electedByHand(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("by-hand", []int32{4, 5})
		s.Produce(4, topic, -1, 10, nil)
		s.Stop(5)
		s.AwaitISR(topic, 1)
		s.Kill(4)
		s.AwaitNoLeader(topic)
		unregister(s, 4) // otherwise invariant I3 (electable replicas have all committed records) requires waiting for node 4
		s.Start(5)
		s.Wait(time.Second)
		p := s.Partition(topic)
		s.Must(p.Leader == -1 && !slices.Contains(p.ISR, 5), checker.ElectableReplicasComplete,
			"node %d leads with the ISR %v, although no unclean election was requested", p.Leader, p.ISR)
		elect(s, topic, 1, nil)
		s.AwaitLeader(topic, 5)
		s.Produce(5, topic, -1, 3, nil)
		s.Start(4)
		s.AwaitEqualLogs(topic, 10+offsetgap.Min+3)
	})
}

// elect sends ElectLeaders for partition 0 of topic. The partition's error in the response must equal want.
// The kind argument is 0 for a preferred leader election and 1 for an unclean one.
func elect(s *script.Script, topic *client.Topic, kind int8, want *kerr.Error) {
	if kind == 1 {
		s.Monitor.Replicas.Forced(topic.Name + "-0")
	}
	s.ClientAt(1, "elect", func(c *script.Client) {
		resp := c.Call(wire.Elect(2, 10*time.Second, kind, topic.Name, 0))
		r := resp
		s.ExpectCode(r.ErrorCode, nil, "elect")
		s.ExpectCode(r.Topics[0].Partitions[0].ErrorCode, want, "elect")
	})
}
