package controller

import (
	"slices"

	"seedlog/clock"
	"seedlog/node/meta"
)

// change computes a PartitionChangeRecord. The caller sets the target fields and calls [change.record], which
// takes these steps:
//
//	complete a reassignment   reassign.go
//	compute the ELR           elr.go
//	elect a leader            election.go, recovery.go; [change.elect] has the overview
//
// The record holds only the fields that change. The leader epoch grows when the leader changes, when a replica
// is removed (to fence it), and when a replica leaves the ISR because a broker has reported a stalled disk or
// an unreachable leader (impairment.go).
type change struct {
	partition *meta.Partition
	topic     meta.UUID
	id        int32
	// minISR is the configured min.insync.replicas, not capped at the number of replicas.
	minISR   int
	elr      bool // eligible leader replicas are enabled
	tiered   bool
	election election
	// acceptable reports whether a broker may lead now.
	acceptable func(broker int32) bool
	// unfit reports whether a broker's replica is full, damaged or stalled. It is elected only if no other can be.
	unfit func(broker int32) bool
	// awaitsLastLeaders reports whether a broker waits for the last leader, and mayReturn whether the absence of that leader may be
	// planned; see coldstart.go.
	awaitsLastLeaders, mayReturn func(broker int32) bool
	// behind lists brokers that may lack records which were acknowledged with acks=1. Any other replica is elected first.
	behind []int32
	// defaultDir returns the ID of the log directory to record for a new replica on the given broker.
	defaultDir func(broker int32) meta.UUID
	// uncleanlyStopped is a broker that may have lost the tail of its log, or -1.
	uncleanlyStopped int32
	// replacedBroker is a broker that lost its replica of the partition and now has a replacement in another log
	// directory, or -1 if there is none.
	replacedBroker int32
	// logs holds what the replicas have reported about their logs. It is set only if this change may elect a
	// leader by comparing those reports.
	logs           *recovery
	sendsNoReports func(broker int32) bool
	// collectReports returns the current reports even if logs is nil, for a choice among the members of the ELR.
	collectReports func(c *change, now clock.Instant) *recovery
	// givesUp is set if an unclean election abandons records that other replicas may hold.
	givesUp bool
	// loses is set if the election is known to give up committed records. loss has what the operator has said about them.
	loses bool
	loss  meta.Loss
	// mirror reports whether the topic is a read-only mirror.
	mirror func() bool
	// active reports whether a broker may lead a replica whose directory is lost.
	active func(broker int32) bool
	// newEpoch forces a new leader epoch even if the leader does not change.
	newEpoch bool

	// The target state. newChange initializes it to the current state.
	isr, targetELR             []int32
	replicas, adding, removing []int32
	recovery                   int8
	// movedTo is the new directory of movedBroker's replica. movedBroker is -1 if no replica moves.
	movedBroker int32
	movedTo     meta.UUID
}

// record returns the record for the change, or nil if nothing changes.
func (c *change) record() *meta.PartitionChangeRecord {
	// Each step needs the one before it: a reassignment that completes changes the replicas and the ISR, the ELR
	// follows from those, and the leader may come from the ELR.
	c.completeReassignment()
	c.populateELR()
	leader := c.elect()
	c.keepLastMember()

	p := c.partition
	r := meta.NewPartitionChange(c.topic, c.id)
	// A record that names a leader begins a new leader epoch, even if the broker is the same. That fences a removed
	// replica.
	if leader != p.Leader || c.newEpoch || len(without(p.Replicas, c.replicas...)) > 0 {
		r.Leader = leader
	}
	r.ISR = changed(p.ISR, c.isr)
	r.EligibleLeaderReplicas = changed(p.ELR, c.targetELR)
	r.LastKnownELR = changed(p.LastKnownELR, c.lastKnown(leader))
	r.Replicas = changed(p.Replicas, c.replicas)
	r.AddingReplicas = changed(p.AddingReplicas, c.adding)
	r.RemovingReplicas = changed(p.RemovingReplicas, c.removing)
	if dirs := c.directories(); !slices.Equal(dirs, p.Directories) {
		r.Directories = dirs
	}
	if c.recovery != p.LeaderRecoveryState {
		r.LeaderRecoveryState = c.recovery
	}

	if isNoOp(r) {
		return nil
	}
	return r
}

// changed returns the value for a list field of a PartitionChangeRecord, in which nil means unchanged. It
// returns nil if the old and new lists are equal. Otherwise it returns the new list, which is non-nil even if
// it is empty.
func changed(old, next []int32) []int32 {
	switch {
	case slices.Equal(old, next):
		return nil
	case next == nil:
		return []int32{}
	}
	return next
}

func isNoOp(r *meta.PartitionChangeRecord) bool {
	return r.ISR == nil && r.Leader == meta.LeaderUnchanged && r.EligibleLeaderReplicas == nil && r.LastKnownELR == nil &&
		r.Replicas == nil && r.AddingReplicas == nil && r.RemovingReplicas == nil &&
		r.Directories == nil && r.LeaderRecoveryState == meta.RecoveryUnchanged
}

func without(list []int32, brokers ...int32) []int32 {
	out := make([]int32, 0, len(list))
	for _, b := range list {
		if !slices.Contains(brokers, b) {
			out = append(out, b)
		}
	}
	return out
}

// within returns the elements of the first slice that are also in the second, keeping their order.
func within(list, set []int32) []int32 {
	out := make([]int32, 0, len(list))
	for _, b := range list {
		if slices.Contains(set, b) {
			out = append(out, b)
		}
	}
	return out
}

func containsAll(set, list []int32) bool { return len(within(list, set)) == len(list) }
