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

// noteElection records whether a new leader comes from outside the ISR and the ELR. [Replicas.Losses] then decides by the
// logs whether that has cost records, and whether the topic or the faults permit the loss.
//
// The last leader may also return from a crash and lead in place of an ELR member. That election is a clean one, so
// [Replicas.Losses] requires its log to be as complete as theirs.
func (s *State) noteElection(was, p *Partition) {
	if reassignmentEnded(was, p) && sameSet(p.Replicas, target(was)) {
		return // the leader may be new to the ISR: the record that completes a reassignment can both add and elect it
	}
	if p.Leader < 0 || (was.Member(p.Leader) && !was.doubted() && !(p.recovering && s.dirLost(was, p.Leader))) {
		return
	}
	ledLast := len(was.ISR) == 0 && slices.Index(was.known, p.Leader) == 0
	if ledLast && len(was.ELR) > 0 && !p.recovering {
		p.vouchedEpoch = p.LeaderEpoch
		p.vouchers = was.ELR
		return
	}
	p.outsiderEpoch = p.LeaderEpoch
	p.outsiderSpans = append(p.outsiderSpans, epochSpan{p.LeaderEpoch - 1, p.LeaderEpoch})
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
