package controller

import (
	"slices"

	"seedlog/node/meta"
)

// election is the policy by which a change chooses a leader.
type election uint8

const (
	// electOnline keeps the leader if it is electable, and otherwise elects the first electable replica.
	electOnline election = iota
	// electPreferred elects the preferred replica, the first in the assignment, if it is electable.
	electPreferred
	// electUnclean falls back to a live replica that may lack committed records.
	electUnclean
	// electForced is electUnclean at an operator's request. It does not wait for the replicas to report where
	// their logs end.
	electForced
)

// elect chooses a leader, and updates the target ISR, ELR and recovery state to match.
func (c *change) elect() (leader int32) {
	leader, unclean := c.leader()
	switch {
	case unclean:
		c.isr = []int32{leader}
		c.targetELR = nil
		c.recovery = 1
		c.givesUp = c.election == electUnclean || c.election == electForced
		if !c.acceptable(leader) { // the new leader's recorded directory is lost; use the default one until the broker reports the real one
			c.movedTo = c.defaultDir(leader)
			c.movedBroker = leader
		}
	case leader >= 0 && len(c.isr) == 0: // the leader was elected from the ELR
		c.isr = []int32{leader}
		c.targetELR = without(c.targetELR, leader)
		c.dropNeedlessELR()
	}
	return leader
}

// leader returns the broker to elect, or NoLeader, and whether that broker may lack committed records.
func (c *change) leader() (broker int32, unclean bool) {
	if c.election == electPreferred && c.mayBeElected(c.replicas[0]) {
		return c.replicas[0], false
	}
	if c.mayBeElected(c.partition.Leader) {
		return c.partition.Leader, false
	}
	for _, b := range c.replicas {
		if c.mayBeElected(b) && !slices.Contains(c.behind, b) {
			return b, false
		}
	}
	for _, b := range c.replicas {
		if c.mayBeElected(b) {
			return b, false
		}
	}
	unreported := func(b int32) bool { return c.sendsNoReports(b) && c.acceptable(b) }
	if len(c.replicas) > 1 && !slices.ContainsFunc(c.replicas, unreported) {
		if x, ok := c.recoveredLeader(); ok {
			return x.broker, true
		}
		return meta.NoLeader, false
	}
	// The replicas' logs cannot be compared: either there is only one replica, or an available broker does not
	// report where its log ends. So the leader is chosen as in Kafka.
	if b, ok := c.lastKnownLeader(); ok {
		return b, true
	}
	if c.election == electUnclean || c.election == electForced {
		for _, b := range c.replicas {
			if c.acceptable(b) {
				return b, true
			}
		}
	}
	return meta.NoLeader, false
}

// mayBeElected reports whether the broker may lead without losing anything: it is in the
// ISR, or in the ELR while the ISR is empty.
func (c *change) mayBeElected(b int32) bool {
	eligible := slices.Contains(c.isr, b) || (len(c.isr) == 0 && slices.Contains(c.targetELR, b))
	return b >= 0 && eligible && !lastMemberInDoubt(c.partition) && c.acceptable(b)
}

// lastKnownLeader returns the last leader, if no replica is eligible and that broker is available.
func (c *change) lastKnownLeader() (int32, bool) {
	last := lastComplete(c.partition)
	if len(last) == 0 || len(c.eligible()) > 0 {
		return 0, false
	}
	return last[0], slices.Contains(c.replicas, last[0]) && c.acceptable(last[0])
}

// eligible returns the replicas that are known to have all committed records.
func (c *change) eligible() []int32 {
	if lastMemberInDoubt(c.partition) {
		return nil
	}
	return slices.Concat(c.isr, c.targetELR)
}
