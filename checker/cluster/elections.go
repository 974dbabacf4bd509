package cluster

import (
	"slices"

	"seedlog/checker"
)

// Unclean reports whether a topic allows unclean elections, or an operator has requested one.
func (s *State) Unclean(topic string) bool {
	v, ok := s.Config(topic, "unclean.leader.election.enable")
	return v == "true" || (!ok && s.DefaultUnclean) || slices.Contains(s.AskedUnclean, topic)
}

// checkElection checks I3: a new leader comes from the ISR or the ELR. There are two exceptions:
//   - All ISR and ELR members have just returned from a crash or lost their directory.
//   - The topic allows unclean elections, and no ISR or ELR member can lead.
//
// A leader elected under an exception must be marked as recovering (KIP-704).
//
// The last leader may also return from a crash and lead in place of an ELR member. That election is a clean one, so
// [Replicas.Losses] requires its log to be as complete as theirs.
func (s *State) checkElection(was, p *Partition, at int64) {
	if reassignmentEnded(was, p) && sameSet(p.Replicas, target(was)) {
		return // the leader may be new to the ISR: the record that completes a reassignment can both add and elect it
	}
	doubted := was.doubted()
	if p.Leader < 0 || (was.Member(p.Leader) && !doubted && !(p.recovering && s.dirLost(was, p.Leader))) {
		return
	}
	ledLast := len(was.ISR) == 0 && slices.Index(was.known, p.Leader) == 0
	if ledLast && len(was.ELR) > 0 && !p.recovering {
		p.vouchedEpoch = p.LeaderEpoch
		p.vouchers = was.ELR
		return
	}
	p.outsiderEpoch = p.LeaderEpoch
	if !p.recovering {
		s.v.Failf(checker.ElectionsPermitted, p.Name(),
			"broker %d, from outside the ISR %v and the ELR %v, is elected in epoch %d without the recovering state (metadata offset %d)",
			p.Leader, was.ISR, was.ELR, p.LeaderEpoch, at)
	}
	p.outsiderSpans = append(p.outsiderSpans, epochSpan{p.LeaderEpoch - 1, p.LeaderEpoch})
	incomplete := func(id int32) bool { return doubted || slices.Contains(s.registered, id) || s.dirLost(was, id) }
	left := slices.DeleteFunc(slices.Concat(was.ISR, was.ELR), incomplete)
	switch alive := s.mayLead(p, left); {
	case s.Unclean(p.Topic) && len(alive) > 0:
		s.uncleanElections = append(s.uncleanElections, uncleanElection{p, p.Leader, p.LeaderEpoch, alive, at})
	case len(left) > 0 && !s.Unclean(p.Topic):
		s.v.Failf(checker.ElectableReplicasComplete, p.Name(),
			"broker %d is elected in epoch %d from outside the ISR %v and the ELR %v, but unclean elections are disabled (metadata offset %d)",
			p.Leader, p.LeaderEpoch, was.ISR, was.ELR, at)
	}
}

// doubted reports whether p's last ISR member may have lost records, and so is not eligible. Without ELR, that
// member stays in the ISR, and the partition is recovering.
func (p *Partition) doubted() bool {
	return p.Leader < 0 && p.recovering && len(p.ISR) == 1 && len(p.Replicas) > 1
}

// dirLost reports whether broker id has lost the log directory that its replica of p is assigned to. It
// returns false if p has only one replica, because a sole replica gets a new directory before it is elected.
func (s *State) dirLost(p *Partition, id int32) bool {
	b := s.Broker(id)
	return b != nil && len(p.Replicas) > 1 && p.lost(b)
}

// uncleanElection is an unclean election, with the ISR and ELR members that could have led instead.
type uncleanElection struct {
	p             *Partition
	leader, epoch int32
	alive         []int32
	at            int64
}

// mayLead returns those of the given brokers that can lead p: they are unfenced, are not shutting down, and
// have the replica's directory. They must also still be replicas of p, since cancelling a reassignment removes
// the replicas that the reassignment added.
func (s *State) mayLead(p *Partition, brokers []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(brokers), func(id int32) bool {
		b := s.Broker(id)
		return !slices.Contains(p.Replicas, id) || b == nil || b.Fenced || b.Shutting || p.lost(b)
	})
}

// checkUncleanElections checks, for each unclean election in the current metadata batch, that no ISR or ELR
// member could have become the leader instead (invariant I3). It runs at the end of the batch, because the
// record that fences a broker follows the elections that the fencing causes.
func (s *State) checkUncleanElections() {
	for _, e := range s.uncleanElections {
		if alive := s.mayLead(e.p, e.alive); len(alive) > 0 {
			s.v.Failf(checker.ElectableReplicasComplete, e.p.Name(),
				"broker %d is elected uncleanly in epoch %d, but the ISR or ELR members %v could lead (metadata offset %d)",
				e.leader, e.epoch, alive, e.at)
		}
	}
}

// checkReassignment checks the completion of a reassignment (invariant I33). The added replicas must be in the
// ISR, and so must all target replicas if the replication factor shrinks. An ISR or ELR member may be removed
// only if at least min.insync.replicas members remain in the ISR.
func (s *State) checkReassignment(was, now *Partition, at int64) {
	target := target(was)
	if !reassignmentEnded(was, now) || !sameSet(now.Replicas, target) {
		return // still in progress, or cancelled
	}
	goes := slices.ContainsFunc(was.Removing, func(id int32) bool { return slices.Contains(was.ISR, id) || slices.Contains(was.ELR, id) })
	if least := min(s.MinISR(now), len(target)); goes && len(now.ISR) < least {
		s.v.Failf(checker.ReassignmentWaitsForISR, now.Name(),
			"the reassignment to %v removes a replica with all committed records and leaves the ISR %v, want at least %d members; the ISR was %v, the ELR %v (metadata offset %d)",
			now.Replicas, now.ISR, least, was.ISR, was.ELR, at)
	}
	need := was.Adding
	if len(target) < len(without(was.Replicas, was.Adding)) {
		need = target
	}
	for _, id := range need {
		if !slices.Contains(now.ISR, id) {
			s.v.Failf(checker.ReassignmentWaitsForISR, now.Name(),
				"the reassignment to %v completes with the ISR %v, which lacks broker %d (metadata offset %d)", now.Replicas, now.ISR, id, at)
		}
	}
}

// reassignmentEnded reports whether a reassignment was completed or cancelled.
func reassignmentEnded(was, now *Partition) bool {
	return len(was.Adding)+len(was.Removing) > 0 && len(now.Adding)+len(now.Removing) == 0
}

// target returns the replicas that remain when the reassignment completes.
func target(p *Partition) []int32 { return without(p.Replicas, p.Removing) }

func without(list, gone []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(id int32) bool { return slices.Contains(gone, id) })
}

// sameSet reports whether a and b have the same elements.
func sameSet(a, b []int32) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(id int32) bool { return !slices.Contains(b, id) })
}
