package replication

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/node/meta"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// uncleanlyStopped checks that a broker leaves the ELR when it returns from an unclean shutdown, since it may
// have lost records (KIP-966).
func uncleanlyStopped(r *harness.Run) { stoppedUncleanly(r, "false") }

// uncleanlyLed is like uncleanlyStopped, but with unclean leader election enabled. The broker that lost
// records is then elected, in an unclean election, as soon as the leader stops.
func uncleanlyLed(r *harness.Run) { stoppedUncleanly(r, "true") }

func stoppedUncleanly(r *harness.Run, allowed string) {
	r.Set("replica.lag.time.max.ms", "1000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("unsure", []int32{4, 5, 6}, [2]string{"min.insync.replicas", "2"}, [2]string{"unclean.leader.election.enable", allowed})
		s.Produce(4, topic, -1, 10, nil)
		s.Stop(6)
		s.AwaitISR(topic, 2)
		s.Produce(4, topic, -1, 10, nil)
		s.PowerOff(5) // node 5 may lose all 20 records, since none was synced
		s.AwaitISR(topic, 1)
		p := s.Partition(topic)
		s.Must(slices.Equal(p.ELR, []int32{5}), checker.ValidISR, "the ELR is %v and the ISR %v, want the ELR [5]", p.ELR, p.ISR)
		s.Disconnect(5, 4)
		s.Start(5)
		p = s.Partition(topic)
		s.Must(!slices.Contains(p.ELR, 5), checker.ValidISR, "node 5 returned without its records, but the ELR is %v", p.ELR)
		s.Stop(4)
		s.Wait(3 * time.Second)
		p = s.Partition(topic)
		if allowed == "true" {
			s.AwaitLeader(topic, 5)
			end := s.LogEnds(topic)[5] // the number of node 5's records that survived the power loss
			s.Reconnect()
			s.Start(4, 6)
			s.AwaitEqualLogs(topic, end)
			return
		}
		s.Must(p.Leader == -1, checker.ElectableReplicasComplete,
			"node %d leads, want no leader: ISR %v, ELR %v, and node 5 ends at %d", p.Leader, p.ISR, p.ELR, s.LogEnds(topic)[5])
		s.Reconnect()
		s.Start(4)
		s.AwaitLeader(topic, 4)
		s.Start(6)
		s.AwaitEqualLogs(topic, 20)
	})
}

// unreadSetting raises min.insync.replicas. The controller must not shrink the ISR below the new value until
// the partition leader has read that value from the metadata, even after a controller failover. Replicas in
// the ELR have all committed records only because the high watermark stops while the ISR is below the minimum.
// A leader that still used the old, lower minimum would keep advancing the high watermark.
func unreadSetting(r *harness.Run) {
	r.Set("broker.heartbeat.interval.ms", "4000") // delays the brokers' reports of their metadata offsets
	r.Set("broker.session.timeout.ms", "30000")
	r.Set("replica.lag.time.max.ms", "60000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("unread", []int32{4, 5, 6})
		two := func() int16 { return s.ProposeISR(topic, []int32{4, 5}, s.BrokerEpochs(4, 5)) }
		postponed := func(code int16, when string) {
			p := s.Partition(topic)
			s.Must(len(p.ISR) == 3, checker.ElectableReplicasComplete,
				"the ISR shrank to %v with the ELR %v %s, before the leader had read the new min.insync.replicas", p.ISR, p.ELR, when)
			s.ExpectCode(code, kerr.OperationNotAttempted, "an ISR of two "+when)
		}
		made := func() {
			s.Wait(10 * time.Second)
			s.ExpectCode(two(), nil, "an ISR of two")
			p := s.Partition(topic)
			s.Must(slices.Equal(p.ELR, []int32{6}), checker.ValidISR, "unexpected ISR %v or ELR %v", p.ISR, p.ELR)
			s.AwaitISR(topic, 3)
		}
		s.Produce(4, topic, -1, 10, nil)
		s.Wait(10 * time.Second)
		s.AlterConfigs(kmsg.ConfigResourceTypeTopic, topic.Name, [2]string{"min.insync.replicas", "3"})
		postponed(two(), "after the setting changed")
		made()
		s.Wait(10 * time.Second)
		s.Disconnect(4, 1, 2, 3) // the next controller gets no heartbeat from node 4
		old := s.Cluster.Controller()
		s.Kill(old.ID)
		s.AwaitOtherController(old, 30*time.Second)
		code := two()
		for i := 0; i < 100 && code == kerr.NotController.Code; i++ { // the new controller is elected but not active yet
			s.Wait(10 * time.Millisecond)
			code = two()
		}
		postponed(code, "after the election")
		s.Reconnect()
		made()
		s.Start(old.ID)
		s.AwaitEqualLogs(topic, 10)
	})
}

// settingWithISR has a leader learn of two changes at once: min.insync.replicas was raised, and a replica
// moved from the ISR to the ELR. The leader must not commit its pending records without that replica.
func settingWithISR(r *harness.Run) {
	r.Set("broker.session.timeout.ms", "30000")
	r.Set("replica.lag.time.max.ms", "60000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("behind", []int32{4, 5, 6}, [2]string{"min.insync.replicas", "2"})
		s.Produce(4, topic, -1, 10, nil)
		s.Disconnect(4, 1, 2, 3, 6)
		s.Disconnect(6, 1, 2, 3) // so that no heartbeat of node 6 can undo the fencing below
		a := startProduce(s, 4, topic)
		s.Wait(time.Second)
		s.ClientAt(5, "alter", func(c *script.Client) {
			c.Alter(kmsg.ConfigResourceTypeTopic, topic.Name, [2]string{"min.insync.replicas", "3"})
		})
		wantsFence(s, 6)
		p := s.Partition(topic)
		s.Must(slices.Equal(p.ISR, []int32{4, 5}) && slices.Equal(p.ELR, []int32{6}), checker.StepsSucceed, "unexpected ISR %v or ELR %v", p.ISR, p.ELR)
		s.Mend(4, 1, 2, 3)
		s.Wait(5 * time.Second)
		hw, _ := s.HighWatermark(4, topic, 0)
		s.Must(hw == 10 && !a.Done, checker.ElectableReplicasComplete,
			"the high watermark is %d, or the write was acknowledged, but the eligible leader 6 has only 10 records", hw)
		s.Reconnect()
		s.AwaitISR(topic, 3)
		s.AwaitResponse(a, time.Second, nil, "Produce after all replicas were in sync")
		s.AwaitEqualLogs(topic, 11)
	})
}

// wantsFence fences a broker by sending a heartbeat with WantFence on its behalf. The broker's own next
// heartbeat unfences it.
func wantsFence(s *script.Script, id int32) {
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.Version = 1
	req.BrokerID = id
	req.BrokerEpoch = s.BrokerEpochs(id)[0]
	req.CurrentMetadataOffset = -1
	req.WantFence = true
	s.CallController("heartbeat", func(c *script.Client) { c.Succeed(req) })
}

// settingsApplyAtOnce checks that a changed setting takes effect at once on an otherwise idle partition. Lowering
// min.insync.replicas clears the ELR (KIP-966), and allowing unclean elections triggers one.
func settingsApplyAtOnce(r *harness.Run) {
	r.Set("unclean.leader.election.interval.ms", "600000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		three := s.ReplicatedTopic("three", []int32{4, 5, 6}, [2]string{"min.insync.replicas", "3"})
		two := s.ReplicatedTopic("two", []int32{5, 6})
		s.Produce(4, three, -1, 10, nil)
		s.Produce(5, two, -1, 10, nil)
		s.Kill(6)
		s.AwaitISR(three, 2)
		s.AwaitISR(two, 1)
		s.Kill(5)
		s.AwaitNoLeader(two)
		s.Start(6)
		s.Until("node 6 is back", 20*time.Second, func() bool { return len(s.Partition(three).ISR) == 2 })
		p := s.Partition(three)
		s.Must(len(p.ELR) > 0, checker.StepsSucceed, "unexpected ISR %v or ELR %v", p.ISR, p.ELR)
		s.Wait(2 * time.Second)
		s.Must(s.Partition(two).Leader == -1, checker.ElectionsPermitted,
			"node %d leads, but lacks committed records of a topic that forbids unclean elections", s.Partition(two).Leader)

		s.AlterConfigs(kmsg.ConfigResourceTypeTopic, three.Name, [2]string{"min.insync.replicas", "2"})
		p = s.Partition(three)
		s.Must(len(p.ELR) == 0, checker.ValidISR, "the ISR %v satisfies min.insync.replicas=2, but the ELR is %v", p.ISR, p.ELR)
		s.AlterConfigs(kmsg.ConfigResourceTypeTopic, two.Name, [2]string{"unclean.leader.election.enable", "true"})
		s.AwaitLeader(two, 6)
		s.Start(5)
		s.AwaitEqualLogs(two, 10)
		s.AwaitEqualLogs(three, 10)
	})
}

// keptOrNot toggles the ELR feature while all replicas are down (KIP-966). Disabling it makes the best
// eligible replica the last ISR member. Enabling it moves that replica back to the ELR.
func keptOrNot(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("kept", []int32{4, 5}, [2]string{"min.insync.replicas", "2"})
		s.Produce(4, topic, -1, 10, nil)
		s.Kill(5)
		s.AwaitISR(topic, 1)
		s.Kill(4)
		s.AwaitNoLeader(topic)
		p := s.Partition(topic)
		s.Must(len(p.ISR) == 0 && len(p.ELR) == 2, checker.StepsSucceed, "unexpected ISR %v or ELR %v", p.ISR, p.ELR)
		levelOfELR(s, 0)
		p = s.Partition(topic)
		s.Must(len(p.ISR) == 1 && len(p.ELR) == 0, checker.ValidISR,
			"the ISR is %v and the ELR %v after the ELR was disabled, want one ISR member and no ELR", p.ISR, p.ELR)
		levelOfELR(s, 1)
		p = s.Partition(topic)
		s.Must(len(p.ISR) == 0 && len(p.ELR) == 1, checker.ValidISR,
			"the ISR is %v and the ELR %v with all replicas down, want no ISR and one ELR member", p.ISR, p.ELR)
		levelOfELR(s, 0)
		s.Start(4, 5)
		s.AwaitEqualLogs(topic, 10)
	})
}

// levelOfELR sets the feature eligible.leader.replicas.version to the given level, 0 or 1.
func levelOfELR(s *script.Script, level int16) {
	s.ClientAt(1, "finalize", func(c *script.Client) {
		c.Succeed(wire.UpdateFeature(1, 10*time.Second, meta.ELRVersionFeature, level, 2-int8(level)))
	})
}

// In failoverDuringFirstFetch, node 5 restarts, and its leader fails together with the controller while the first response
// still arrives. That is a failover and not a restart of the cluster, so node 5 does not wait a minute for the last leader.
func failoverDuringFirstFetch(r *harness.Run) {
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("orders", []int32{4, 5}, [2]string{"min.insync.replicas", "2"})
		s.Produce(4, topic, -1, 2, nil)
		s.Stop(5)
		s.AwaitISR(topic, 1)
		writeKey(s, 4, topic, 1, "large", make([]byte, 900<<10))

		s.World.Net.Limit(s.Node(4).Name, s.Node(5).Name, 32<<10)
		s.Start(5)
		s.Wait(10 * time.Second)
		s.Must(s.LogEnds(topic)[5] == 2, checker.StepsSucceed, "the first response has arrived already")
		if controller := s.AwaitAnyController(); controller != nil {
			s.PowerOff(4, controller.ID)
		}
		s.AwaitLeader(topic, 5)
	})
}
