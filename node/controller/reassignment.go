package controller

import (
	"slices"

	"seedlog/node/meta"
)

// A reassignment (KIP-455) has three steps:
//
//	begin      replicas = the target, followed by the replicas to remove
//	wait       the leader adds the new replicas to the ISR with AlterPartition
//	complete   the change that adds the last new replica to the ISR also removes the old ones
//
// The original replicas stay until it completes. Cancelling it drops the added replicas.

func reassigning(p *meta.Partition) bool {
	return len(p.AddingReplicas) > 0 || len(p.RemovingReplicas) > 0
}

// origin returns the replicas from before the reassignment.
func origin(p *meta.Partition) []int32 { return without(p.Replicas, p.AddingReplicas...) }

// target returns the replicas that remain after the reassignment.
func target(p *meta.Partition) []int32 { return without(p.Replicas, p.RemovingReplicas...) }

// reassign sets the reassignment's target to the given replicas, replacing any earlier target. Replicas that
// an earlier reassignment was adding, and that are not in the new target, are dropped at once.
func (c *change) reassign(replicas []int32) {
	was := origin(c.partition)
	c.removing = without(was, replicas...)
	c.adding = without(replicas, was...)
	c.replicas = slices.Concat(replicas, c.removing)
	c.isr = within(c.isr, c.replicas)
}

// completeReassignment ends the reassignment if the old replicas can be removed safely.
func (c *change) completeReassignment() {
	if len(c.adding) == 0 && len(c.removing) == 0 {
		return
	}
	stay := without(c.replicas, c.removing...)
	isr := without(c.isr, c.removing...)
	if !c.mayComplete(stay, isr) || c.soleMayLackTiered(stay) {
		return
	}
	c.replicas = stay
	c.isr = isr
	c.adding, c.removing = nil, nil
}

// mayComplete reports whether the reassignment can end now, given the replicas that would remain (stay) and
// their ISR (isr). It requires that:
//   - an ISR member can lead, so that no unclean election follows;
//   - no ISR or ELR member is removed if that leaves fewer than min.insync.replicas in sync;
//   - every added replica is in sync;
//   - every remaining replica is in sync, if the replication factor shrinks.
func (c *change) mayComplete(stay, isr []int32) bool {
	shrinks := len(c.removing) > len(c.adding)
	needed := within(c.removing, slices.Concat(c.partition.ISR, c.partition.ELR, c.isr))
	enough := len(isr) >= min(c.minISR, len(stay)) || len(needed) == 0

	// A last ISR member that is in doubt may have lost committed records. Completing before its election could delete
	// the only replica that still has them.
	led := slices.ContainsFunc(isr, c.acceptable) && !lastMemberInDoubt(c.partition)
	caughtUp := containsAll(isr, c.adding) && (!shrinks || containsAll(isr, stay))
	return led && enough && caughtUp
}

// losesData reports whether the change drops the replicas that are needed to keep all committed records.
func (c *change) losesData() bool {
	p := c.partition
	kept := func(list []int32) bool { return len(within(list, c.replicas)) > 0 }
	switch {
	case lastMemberInDoubt(p): // any replica may have the records that the ISR's member has lost
		return !containsAll(c.replicas, p.Replicas)
	case len(p.ISR) > 0:
		// An ELR member has all committed records too, but counts only if it can lead now.
		return !kept(p.ISR) && !slices.ContainsFunc(within(p.ELR, c.replicas), c.acceptable)
	case len(p.ELR) > 0:
		return !kept(p.ELR)
	case len(p.LastKnownELR) == 0: // no list says which replica is complete, as after disabling the ELR or recovering the quorum: keep all
		return !containsAll(c.replicas, p.Replicas)
	}
	return !containsAll(c.replicas, p.LastKnownELR) // any member of the last known ELR may have the longest log, so all must be kept
}
