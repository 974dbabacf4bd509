package replica

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/meta"
)

// A stop would skip the followers 2 and 3, but the answer to a notice has named only 3.
func TestAStopSkipsNoFollowerThatAnAnnouncedElectionMayChoose(t *testing.T) {
	a := announcement{until: 10, behind: []int32{3}}
	for now, want := range map[clock.Instant][]int32{9: {3}, 10: {2, 3}} { //order: each by itself
		if diff := cmp.Diff(want, a.passedOver([]int32{2, 3}, now)); diff != "" {
			t.Errorf("at %d: %s", now, diff)
		}
	}
}

// moveFromBroker1To4 begins a reassignment of the topic's partition 0. The replicas include both brokers.
func (c *cluster) moveFromBroker1To4(topic meta.UUID, replicas ...int32) {
	change := meta.NewPartitionChange(topic, 0)
	change.Replicas = replicas
	change.AddingReplicas = []int32{4}
	change.RemovingReplicas = []int32{1}
	c.commit(change)
	c.publish()
}

// The partition moves from the brokers 1, 2 and 3 to 2, 3 and 4, so its end elects broker 2, which is behind.
func TestAReassignmentDoesNotEndDuringAStopWhileAFollowerLacksRecords(t *testing.T) {
	for _, beforeTheStop := range []bool{false, true} { // when broker 4 catches up
		inCluster(t, 4, nil, func(c *cluster) {
			moved := c.create(7, 1, 2, 3)
			other := c.create(8, 1, 2) // keeps the stop waiting for broker 2
			c.publish()
			c.produce(1, moved, 5)
			c.caughtUp(moved, 1, 2, 3)
			c.isolated[2], c.isolated[4] = true, !beforeTheStop
			c.produce(1, moved, 1)
			c.produce(1, other, 1)

			c.moveFromBroker1To4(moved.Topic, 2, 3, 4, 1)
			if beforeTheStop {
				c.until("the hold", func() bool { return c.part(1, moved).Hold.Until() != 0 })
			}
			g := task.NewGroup(c.tk.Runtime(), "stop")
			defer g.Wait(c.tk)
			defer g.Stop()
			g.Go("stop", func(tk *task.T) { c.brokers[1].m.PrepareStop(tk, func() bool { return true }) })
			c.sleep(3 * time.Second)
			c.produce(1, moved, 10)
			c.sleep(time.Second)

			c.isolated[4] = false
			c.sleep(15 * time.Second)
			if len(c.proposals) > 0 || c.eventCount("followers-behind") > 0 {
				t.Errorf("with broker 2 behind, the leader has proposed %v, and warned %d times", c.proposals, c.eventCount("followers-behind"))
			}
			c.sleep(20 * time.Second) // replica.lag.time.max.ms is 30 s
			if diff := cmp.Diff([]string{"1 wants [1 3 4]"}, c.proposals); diff != "" {
				t.Errorf("the proposals after broker 2 has lagged for too long: %s", diff)
			}
		})
	}
}

// If broker 2 only left the ISR, it would be the one member of the ELR, and the stop would elect it without the last records.
func TestAStoppingLeaderReplacesItsOnlyFollowerWithTheNewReplica(t *testing.T) {
	inCluster(t, 4, map[string]string{"min.insync.replicas": "2"}, func(c *cluster) {
		moved := c.create(7, 1, 2)
		c.publish()
		c.produce(1, moved, 5)
		c.caughtUp(moved, 1, 2)
		c.isolated[2], c.isolated[4] = true, true
		c.part(1, moved).leader.AcknowledgesAlone()
		c.produce(1, moved, 10)

		c.moveFromBroker1To4(moved.Topic, 2, 4, 1)
		g := task.NewGroup(c.tk.Runtime(), "stop")
		defer g.Wait(c.tk)
		defer g.Stop()
		g.Go("stop", func(tk *task.T) { c.brokers[1].m.PrepareStop(tk, func() bool { return true }) })
		c.sleep(3 * time.Second)

		c.isolated[4] = false
		c.sleep(35 * time.Second) // replica.lag.time.max.ms is 30 s
		if diff := cmp.Diff([]string{"1 wants [1 4]"}, c.proposals); diff != "" {
			t.Errorf("the proposals: %s", diff)
		}
	})
}

// Below min.insync.replicas, the hold covers broker 4 as a possible member of the ELR. But the controller would elect broker 2.
func TestAStopWaitsUntilItsSuccessorIsInTheISR(t *testing.T) {
	inCluster(t, 4, map[string]string{"min.insync.replicas": "3"}, func(c *cluster) {
		moved := c.create(7, 1, 2, 3)
		c.isolated[3], c.isolated[4] = true, true
		c.publish()
		c.elect(moved, 1, 1, 2)
		c.publish()
		c.produce(1, moved, 5)
		c.sleep(time.Second)
		c.isolated[2] = true
		c.part(1, moved).leader.AcknowledgesAlone()
		c.produce(1, moved, 10)

		c.moveFromBroker1To4(moved.Topic, 2, 3, 4, 1)
		g := task.NewGroup(c.tk.Runtime(), "stop")
		defer g.Wait(c.tk)
		defer g.Stop()
		var isr []int32
		g.Go("stop", func(tk *task.T) {
			c.brokers[1].m.PrepareStop(tk, func() bool { return true })
			isr = c.image.Partition(moved.Topic, 0).ISR
		})
		c.sleep(3 * time.Second)

		c.isolated[4] = false
		c.until("the stop goes on", func() bool { return isr != nil })
		if diff := cmp.Diff([]int32{1, 4}, isr); diff != "" {
			t.Errorf("the ISR when the stop goes on: %s", diff)
		}
	})
}

// A controller that returned during the stop would elect broker 2, which lacks acknowledged records.
func TestAStopWithoutAControllerKeepsItsLeadershipsIfTheFollowersStall(t *testing.T) {
	inCluster(t, 2, nil, func(c *cluster) {
		k := c.create(7, 1, 2)
		c.publish()
		c.sleep(time.Second)
		c.isolated[2] = true
		c.part(1, k).leader.AcknowledgesAlone()
		c.produce(1, k, 10)

		expect("the broker may hand over", c.brokers[1].m.PrepareStop(c.tk, func() bool { return false }), false)
		expect("its heartbeats hold the shutdown back", c.brokers[1].m.HandOverReport().Draining, true)
	})
}
