package controller

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/node/controller/handover"
	"seedlog/node/meta"
	"seedlog/node/partition"
)

// Brokers report partial failures in their heartbeats: a disk that hangs or has no room for replication, and the leaders that they
// cannot fetch from. The controller then keeps the largest part of each ISR that can still replicate. It elects
// only in-sync replicas, in a new leader epoch, so a wrong report costs no committed record.
//
// A broker's report on its own disk is a fact. A report that a leader is unreachable is not, because the fault may be at either end
// of the link. Replacing a healthy leader would lose its records with acks=1, so that takes a majority of the replicas.

func (st *sessionTable) partialFailureTimeout() time.Duration {
	return time.Duration(st.static.PartialFailureTimeoutMs) * time.Millisecond
}

// noteImpairment records the partial failures and the unfit replicas that a heartbeat reports. It returns true if
// a failure may block partitions, so that the controller must look for a way around it.
func (st *sessionTable) noteImpairment(x *session, r *kmsg.BrokerHeartbeatRequest, now clock.Instant) (impaired bool) {
	unfit := handover.DecodeUnfit(r)
	if st.partialFailureTimeout() == 0 {
		x.unfit = unfit
		x.unfit.BlockedDirs = nil
		return false
	}
	if x.heartbeatAt > 0 && now.Sub(x.heartbeatAt) >= st.partialFailureTimeout() && st.reportedSince(r.BrokerID, x.heartbeatAt) {
		x.resumedAt = now
	}
	i := partition.ReadImpairment(&r.UnknownTags)
	sameDisks := i.DiskStalled == x.impairment.DiskStalled && slices.Equal(unfit.BlockedDirs, x.unfit.BlockedDirs)
	if !sameDisks || !slices.Equal(i.Unreachable, x.impairment.Unreachable) {
		x.impairmentChangedAt = now
	}
	x.impairment = i
	x.unfit = unfit

	// A heartbeat can arrive long after its broker has stopped, so only a current one shows that the broker runs. A broker whose
	// disk has failed cannot read more metadata, and its own report is reason enough to replace it.
	if st.isCurrent(x, r, now) || i.DiskStalled || len(unfit.BlockedDirs) > 0 {
		x.heartbeatAt = now
	}
	return x.impaired()
}

func (x *session) impaired() bool { return x.impairment.Any() || len(x.unfit.BlockedDirs) > 0 }

// reportedSince reports whether the given broker is listed as unreachable in another broker's report, and that
// report last changed after the given time.
func (st *sessionTable) reportedSince(broker int32, since clock.Instant) bool {
	for b := range st.image.Brokers() {
		if st.cannotReach(b.ID, broker) && st.byBroker[b.ID].impairmentChangedAt > since {
			return true
		}
	}
	return false
}

func (st *sessionTable) diskStalled(broker int32) bool {
	x := st.byBroker[broker]
	return x != nil && x.impairment.DiskStalled
}

// cannotReach reports whether the first broker has reported that it cannot fetch from the current process of
// the second.
func (st *sessionTable) cannotReach(from, to int32) bool {
	x := st.byBroker[from]
	b := st.image.Broker(to)
	return x != nil && b != nil && slices.Contains(x.impairment.Unreachable, partition.Member{ID: to, BrokerEpoch: b.Epoch})
}

// cannotAppend reports whether a broker's disk hangs, or has no room for more records of p.
func (st *sessionTable) cannotAppend(p *meta.Partition, broker int32) bool {
	x := st.byBroker[broker]
	dir, _ := p.Dir(broker)
	return x != nil && (x.impairment.DiskStalled || x.unfit.Blocked(dir))
}

// cannotFollow reports whether a replica is known to be unable to replicate under a leader.
func (st *sessionTable) cannotFollow(p *meta.Partition, replica, leader int32) bool {
	return st.cannotAppend(p, replica) || st.cannotAppend(p, leader) || st.cannotReach(replica, leader)
}

// impairedLeader reports whether the given broker is unfit to lead p: its disk is stalled, or an ISR member
// cannot fetch from it.
func (st *sessionTable) impairedLeader(p *meta.Partition, leader int32) bool {
	return st.diskStalled(leader) || slices.ContainsFunc(p.ISR, func(b int32) bool { return st.cannotReach(b, leader) })
}

// heldUp reports whether a partition waits for an in-sync replica that cannot replicate.
func (st *sessionTable) heldUp(p *meta.Partition, reporters []int32) bool {
	return p.Leader >= 0 && len(p.ISR) > 1 && slices.ContainsFunc(p.ISR, func(b int32) bool {
		return slices.Contains(reporters, b) && st.cannotFollow(p, b, p.Leader)
	})
}

// reportsStable reports whether the failure reports of the brokers in members are stable enough to act on.
// Each member must have sent a heartbeat since the last change of any member's report. That keeps a dead
// broker from being elected: it sends no heartbeat, so nothing happens until its session expires.
//
// Also, a fifth of partial.failure.timeout.ms must have passed since that change, and since a paused member
// last resumed. That gives the other members time to make or retract their reports.
func (st *sessionTable) reportsStable(members []int32, now clock.Instant) bool {
	changed := clock.Instant(0)
	resumed := clock.Instant(0)
	heard := clock.Never
	for _, b := range members {
		x := st.byBroker[b]
		if x == nil {
			return false
		}
		changed = max(changed, x.impairmentChangedAt)
		resumed = max(resumed, x.resumedAt)
		heard = min(heard, x.heartbeatAt)
	}
	return heard >= changed && now.Sub(max(changed, resumed)) >= st.partialFailureTimeout()/5
}

// mostCannotReach reports whether more than half of the given replicas cannot fetch from their leader. The leader counts
// for itself, so one follower against it is a tie.
func (st *sessionTable) mostCannotReach(replicas []int32, leader int32) bool {
	accusers := 0
	defenders := 1
	for _, b := range replicas {
		if st.cannotReach(b, leader) {
			accusers++
		} else if b != leader {
			defenders++
		}
	}
	return accusers > defenders
}

// followers returns those of the members that can replicate under a leader.
func (st *sessionTable) followers(p *meta.Partition, leader int32, members []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(members), func(b int32) bool { return st.cannotFollow(p, b, leader) })
}

// fetchFailureReports returns the number of active brokers that have reported that they cannot fetch from the given
// broker.
func (st *sessionTable) fetchFailureReports(about int32) (n int) {
	for b := range st.image.Brokers() {
		if b.Active() && st.cannotReach(b.ID, about) {
			n++
		}
	}
	return n
}

// unfit reports whether a broker has reported a problem for which it would lose the leadership of a partition again.
func (st *sessionTable) unfit(t *meta.Topic, id, broker int32) bool {
	x := st.byBroker[broker]
	return x != nil && (st.dirFull(t.Partitions[id], broker) || x.unfit.Damaged(t.ID, id) || st.diskStalled(broker))
}

func (st *sessionTable) dirFull(p *meta.Partition, broker int32) bool {
	x := st.byBroker[broker]
	dir, _ := p.Dir(broker)
	return x != nil && x.unfit.Full(dir)
}

// noteTrouble marks the processes in which the last heartbeat of the session x has reported a failure.
func (st *sessionTable) noteTrouble(x *session) {
	if x.impairment.DiskStalled || len(x.unfit.FullDirs) > 0 {
		x.troubled = true
	}
	for _, m := range x.impairment.Unreachable {
		if other := st.byBroker[m.ID]; other != nil && other.epoch == m.BrokerEpoch {
			other.troubled = true
		}
	}
}
