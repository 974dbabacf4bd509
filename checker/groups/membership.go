// Package groups checks what the clients of consumer groups observed: exclusive ownership (I25),
// epochs (I26) and committed offsets (I27, I28).
package groups

import (
	"slices"

	"seedlog/checker"
)

// Lease is an interval of event numbers during which a member certainly owned a partition. The member had
// received the partition by From. At Until it still held the partition, and sent an offset commit that the
// coordinator accepted.
type Lease struct {
	Partition   string
	Member      string
	From, Until int64
}

// EpochRead pairs the epoch that a member received (Told) with the one that an up-to-date coordinator reported
// afterwards (Later). Later is the member's epoch or, if the member was gone, the group's.
type EpochRead struct {
	Member      string
	Told, Later int32
}

// AssignmentRead pairs the partitions that a member had not given up (Owned) with those that an up-to-date
// coordinator listed for that member (Described). An owned partition that is not described could be given to a
// second owner.
type AssignmentRead struct {
	Member           string
	Owned, Described []string
}

// Membership is the history of one group.
type Membership struct {
	Group       string
	Leases      []*Lease
	Epochs      []EpochRead
	Assignments []AssignmentRead
}

// Check reports partitions with two owners and epochs that went back.
func (h *Membership) Check() (v checker.Verdict) {
	earlier := map[string][]*Lease{}
	for _, a := range h.Leases {
		for _, b := range earlier[a.Partition] {
			if from, until := max(a.From, b.From), min(a.Until, b.Until); a.Member != b.Member && from < until {
				v.Failf(checker.OneOwnerPerPartition, h.Group, "%s and %s both owned %s from event %d to %d", b.Member, a.Member, a.Partition, from, until)
			}
		}
		earlier[a.Partition] = append(earlier[a.Partition], a)
	}
	for _, a := range h.Assignments {
		for _, p := range a.Owned {
			if !slices.Contains(a.Described, p) {
				v.Failf(checker.OneOwnerPerPartition, h.Group, "%s still owned %s, but the coordinator had released it", a.Member, p)
			}
		}
	}
	for _, e := range h.Epochs {
		if e.Later < e.Told {
			v.Failf(checker.GenerationsIncrease, h.Group, "%s was told epoch %d, but the coordinator later had %d", e.Member, e.Told, e.Later)
		}
	}
	return v
}
