package replication

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// staleReplica checks that a restarted broker cannot join the ISR on the basis of what it had fetched before
// the restart (KIP-903).
func staleReplica(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "2000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("stale", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		ids := []int32{4, 5, 6}
		old := s.BrokerEpochs(ids...)
		s.Kill(6)
		s.AwaitISR(topic, 2)
		s.Disconnect(6, 4) // keeps the leader from adding node 6 to the ISR before the script proposes that
		s.Start(6)
		s.Wait(2 * time.Second)
		now := s.BrokerEpochs(ids...)
		raised := now[2] > old[2] && now[0] == old[0]
		s.Must(raised, checker.EpochsMonotonic, "the broker epochs went from %v to %v, want a higher epoch only for the restarted broker", old, now)
		s.ExpectCode(s.ProposeISR(topic, ids, old), kerr.IneligibleReplica, "an ISR with the epoch of an earlier incarnation")
		s.Must(len(s.Partition(topic).ISR) == 2, checker.ValidISR, "the ISR is %v, want 2 members", s.Partition(topic).ISR)
		// The leader must refuse a delayed fetch that carries node 6's broker epoch from before the restart.
		s.ClientAt(4, "fetch", func(c *script.Client) {
			req, part := c.FetchRequest(topic, 0, 10, 0)
			req.Version = 15
			req.ReplicaState.ID, req.ReplicaState.Epoch = 6, old[2]
			part.CurrentLeaderEpoch = s.Partition(topic).LeaderEpoch
			s.Must(c.FetchWith(req).ErrorCode != 0, checker.ElectableReplicasComplete, "the leader accepts a fetch with a stale broker epoch")
		})
		s.Wait(3 * time.Second)
		s.Must(len(s.Partition(topic).ISR) == 2, checker.ElectableReplicasComplete, "a fetch with a stale broker epoch changed the ISR to %v",
			s.Partition(topic).ISR)
		s.ExpectCode(s.ProposeISR(topic, ids, now), nil, "an ISR with the current broker epochs")
		s.AwaitISR(topic, 3)
		s.Reconnect()
		s.AwaitEqualLogs(topic, 10)
	})
}

// refusedProposals checks that AlterPartition validates the broker, leader and partition epochs, and the ISR.
// Each proposal has exactly one defect.
func refusedProposals(r *harness.Run) {
	r.Set("leader.imbalance.check.interval.seconds", "1") // must have no effect, since auto.leader.rebalance.enable is false
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("proposed", []int32{4, 5, 6})
		s.Kill(4)
		s.AwaitLeader(topic, 5)
		s.Start(4)
		s.AwaitISR(topic, 3)
		s.Wait(3 * time.Second)
		p := s.Partition(topic)
		s.Must(p.Leader == 5, checker.PreferredLeaderReturns, "the leader changed to node %d, although no election was requested", p.Leader)
		leader := p.Leader
		others := slices.DeleteFunc(slices.Clone(p.ISR), func(id int32) bool { return id == p.Leader })
		refused := func(isr []int32, want *kerr.Error, what string, alter func(*kmsg.AlterPartitionRequest, *kmsg.AlterPartitionRequestTopicPartition)) {
			before := *s.Partition(topic)
			s.ExpectCode(s.ProposeAlteredISR(topic, isr, s.BrokerEpochs(isr...), alter), want, what)
			now := s.Partition(topic)
			unchanged := now.Epoch == before.Epoch && slices.Equal(now.ISR, before.ISR)
			s.Must(unchanged, checker.EpochsMonotonic, "%s: the refused request changed partition epoch %d with the ISR %v to epoch %d with %v",
				what, before.Epoch, before.ISR, now.Epoch, now.ISR)
		}
		two := []int32{leader, others[0]}
		type request = kmsg.AlterPartitionRequest
		type part = kmsg.AlterPartitionRequestTopicPartition
		refused(two, kerr.NotController, "a future leader epoch", func(_ *request, x *part) { x.LeaderEpoch++ })
		refused(two, kerr.NotController, "a future partition epoch", func(_ *request, x *part) { x.PartitionEpoch++ })
		refused(two, kerr.FencedLeaderEpoch, "an older leader epoch", func(_ *request, x *part) { x.LeaderEpoch-- })
		refused(two, kerr.InvalidUpdateVersion, "an older partition epoch", func(_ *request, x *part) { x.PartitionEpoch-- })
		refused(two, kerr.InvalidRequest, "a request from a follower", func(q *request, _ *part) {
			q.BrokerID, q.BrokerEpoch = others[0], s.BrokerEpochs(others[0])[0]
		})
		refused(two, kerr.StaleBrokerEpoch, "a request from an earlier incarnation of the leader", func(q *request, _ *part) { q.BrokerEpoch-- })
		refused(others, kerr.InvalidRequest, "an ISR without the leader", nil)
		refused([]int32{leader, 1}, kerr.InvalidRequest, "an ISR with a broker that is not a replica", nil)
		refused([]int32{leader, others[0], others[0]}, kerr.InvalidRequest, "an ISR with a duplicate member", nil)
		recovering := func(_ *request, x *part) { x.LeaderRecoveryState = 1 }
		refused([]int32{leader}, kerr.InvalidRequest, "a recovered leader that returns to the recovering state", recovering)
		refused(two, kerr.IneligibleReplica, "an ISR with an earlier incarnation", func(_ *request, x *part) { x.NewEpochISR[1].BrokerEpoch-- })
	})
}

// unknownDirectory checks that a replica assigned to a failed directory stays out of the ISR until its broker
// reports a valid one (KIP-858).
func unknownDirectory(r *harness.Run) {
	r.Set("replica.lag.time.max.ms", "60000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("assigned", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		before := s.Partition(topic).Epoch
		s.CallController("assign", func(c *script.Client) {
			req := &kmsg.AssignReplicasToDirsRequest{BrokerID: 6, BrokerEpoch: s.BrokerEpochs(6)[0], Directories: []kmsg.AssignReplicasToDirsRequestDirectory{{
				ID: [16]byte{0: 0x77, 6: 0x40, 8: 0x80, 15: 0x77},
				Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{{
					TopicID: topic.ID, Partitions: []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{{}},
				}},
			}}}
			c.Succeed(req)
		})
		s.Must(s.Partition(topic).Epoch > before, checker.StepsSucceed, "the partition did not change")
		s.AwaitEqualLogs(topic, 10)
		s.Produce(4, topic, -1, 10, nil)
		s.AwaitEqualLogs(topic, 20)
	})
}

// lateProposal delays an AlterPartition request that adds a replica to the ISR, until the leader abandons the
// connection and retries. The retry is rejected because the replica is fenced, so the leader commits further
// records without the replica. When the original request arrives, it must be rejected too, since the replica
// lacks those records.
func lateProposal(r *harness.Run) {
	r.Set("broker.session.timeout.ms", "30000")
	r.Set("replica.lag.time.max.ms", "6000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("late", []int32{4, 5, 6})
		s.Produce(4, topic, -1, 10, nil)
		s.Disconnect(6, 4)
		s.Produce(4, topic, 1, 1, nil)
		s.AwaitISR(topic, 2)
		s.World.Net.StallAll(s.Node(4).Name, s.Cluster.Controller().Name)
		s.Mend(6, 4)
		s.AwaitLogEnd(6, topic, 11)
		s.Wait(500 * time.Millisecond)
		s.Disconnect(6, 1, 2, 3, 4) // without heartbeats, node 6 will stay fenced after the next line fences it
		wantsFence(s, 6)
		s.Wait(15 * time.Second) // wait for the leader to retry the proposal
		s.Produce(4, topic, -1, 5, nil)
		s.Mend(6, 1, 2, 3)
		s.Wait(10 * time.Second) // wait for node 6's heartbeats to unfence it
		s.Reconnect()            // ends the stall, so the original proposal now reaches the controller
		s.Disconnect(6, 4)
		s.Wait(5 * time.Second)
		p := s.Partition(topic)
		s.Must(!slices.Contains(p.ISR, 6), checker.ElectableReplicasComplete, "the ISR is %v, but node 6 ends at offset %d, below the epoch's start at 16",
			p.ISR, s.LogEnds(topic)[6])
		s.Reconnect()
		s.AwaitISR(topic, 3)
		s.AwaitEqualLogs(topic, 16)
	})
}
