package cluster

import (
	"fmt"
	"slices"

	"seedlog/checker"
)

// checkPartition checks a partition after a metadata batch has changed it. Its ISR and leader must be valid
// (I8 and I9 in docs/internals/invariants.md), and its replicas must be on distinct brokers.
func (s *State) checkPartition(p *Partition, at int64) {
	fail := func(invariant, format string, args ...any) {
		s.v.Failf(invariant, p.Name(), "%s (metadata offset %d: replicas %v, ISR %v, ELR %v, leader %d in epoch %d, partition epoch %d)",
			fmt.Sprintf(format, args...), at, p.Replicas, p.ISR, p.ELR, p.Leader, p.LeaderEpoch, p.Epoch)
	}
	if leader, ok := p.leaders[p.LeaderEpoch]; ok && leader != p.Leader {
		fail(checker.OneLeaderPerEpoch, "this leader epoch already had another leader, broker %d", leader)
	}
	p.leaders[p.LeaderEpoch] = p.Leader
	for i, id := range p.Replicas {
		if slices.Contains(p.Replicas[i+1:], id) {
			fail(checker.ReplicasSpread, "two replicas are on broker %d", id)
		}
	}
	for i, id := range p.ISR {
		if !slices.Contains(p.Replicas, id) {
			fail(checker.ValidISR, "ISR member %d is not a replica", id)
		}
		if slices.Contains(p.ISR[i+1:], id) || slices.Contains(p.ELR, id) {
			fail(checker.ValidISR, "broker %d is in the ISR twice, or in both the ISR and the ELR", id)
		}
	}
	for _, id := range p.ELR {
		if slices.Contains(p.replaced, id) {
			fail(checker.ValidISR, "broker %d stays in the ELR although its replica was replaced", id)
		}
		if !slices.Contains(p.Replicas, id) {
			fail(checker.ValidISR, "ELR member %d is not a replica", id)
		}
	}
	for _, id := range slices.Concat(p.wasISR, p.wasELR) {
		if s.droppedWithoutReason(p, id) {
			fail(checker.ValidISR, "broker %d was in the ISR %v or the ELR %v, and lost its eligibility without a cause", id, p.wasISR, p.wasELR)
		}
	}
	if len(p.ISR) >= s.MinISR(p) && len(p.ELR) > 0 {
		fail(checker.ValidISR, "the ELR is not empty although the ISR has at least min.insync.replicas (%d) members", s.MinISR(p))
	}
	if p.Leader >= 0 && !slices.Contains(p.ISR, p.Leader) {
		fail(checker.ValidISR, "the leader is not in the ISR")
	}
	for _, id := range p.ISR {
		b := s.Broker(id)
		switch joins := !s.loading && !slices.Contains(p.wasISR, id); {
		case joins && s.elrEnds && p.staysLast(id):
		case joins && (b == nil || b.Fenced || b.Shutting):
			fail(checker.ValidISR, "broker %d joins the ISR %v while it is unregistered, fenced or shutting down: %+v", id, p.wasISR, b)
		case joins && p.lost(b):
			fail(checker.ValidISR, "broker %d joins the ISR %v although it has lost its replica's log directory", id, p.wasISR)
		case p.Leader == id && (b == nil || b.Fenced):
			fail(checker.ValidISR, "the leader is fenced: %+v", b)
		case b != nil && p.lost(b) && len(p.ISR) > 1: // without ELR, the last member stays in the ISR
			fail(checker.ValidISR, "broker %d is in the ISR although it has lost its replica's log directory", id)
		}
	}
}

// droppedWithoutReason reports whether broker id is now in neither the ISR nor the ELR of p, although it
// should have stayed eligible. Dropping it is valid if ELR is off or the ISR has min.insync.replicas members.
// It is also valid if the same metadata batch registers the broker again, gives its replica a new directory,
// reassigns the replica or elects a leader uncleanly.
func (s *State) droppedWithoutReason(p *Partition, id int32) bool {
	switch {
	case s.loading, !s.ELR(), s.elrEnds, p.wasDoubted, len(p.ISR) >= s.MinISR(p), p.outsiderEpoch == p.LeaderEpoch && p.LeaderEpoch > p.wasEpoch:
		return false
	case slices.Contains(p.ELR, id), slices.Contains(p.ISR, id), !slices.Contains(p.Replicas, id), slices.Contains(p.replaced, id):
		return false
	}
	return s.Broker(id) != nil && !slices.Contains(s.registered, id)
}

// lost reports whether the broker's replica is assigned to a directory that the broker did not register, or
// has since reported as failed. Directory ids below 100 are reserved, and 2 means LOST.
func (p *Partition) lost(b *Broker) bool {
	at := slices.Index(p.Replicas, b.ID)
	if at < 0 || at >= len(p.dirs) {
		return false
	}
	dir := p.dirs[at]
	if (ID{15: dir[15]}) == dir && dir[15] < 100 {
		return dir[15] == 2
	}
	return len(b.dirs) > 0 && !slices.Contains(b.dirs, dir)
}

// assigned reports whether the metadata names the directory of a broker's replica.
func (p *Partition) assigned(id int32) bool {
	at := slices.Index(p.Replicas, id)
	return at >= 0 && at < len(p.dirs) && (p.dirs[at] != ID{15: p.dirs[at][15]} || p.dirs[at][15] >= 100)
}

// staysLast reports whether the current batch moved the electable broker id into p's empty ISR without
// electing a leader. This is the state that p would have without ELR, where the last member never leaves the
// ISR.
func (p *Partition) staysLast(id int32) bool {
	return len(p.wasISR) == 0 && len(p.ISR) == 1 && p.Leader < 0 && slices.Contains(p.wasEligible, id)
}

// checkFenced checks I8: a fenced broker is in no ISR, except as the last member while ELR is off.
func (s *State) checkFenced(at int64) {
	for _, p := range s.Partitions {
		for _, id := range p.ISR {
			if b := s.Broker(id); (b == nil || b.Fenced) && (len(p.ISR) > 1 || s.ELR()) {
				s.v.Failf(checker.ValidISR, p.Name(), "broker %d is fenced or unregistered, but is in the ISR %v (metadata offset %d)", id, p.ISR, at)
			}
		}
	}
}

// checkReturned checks I8: a broker that restarts without a replica's directory must leave the ELR, even after
// a clean shutdown.
func (s *State) checkReturned(at int64) {
	for _, p := range s.Partitions {
		for _, id := range p.ELR {
			if b := s.Broker(id); b != nil && slices.Contains(s.restarted, id) && p.lost(b) {
				s.v.Failf(checker.ValidISR, p.Name(),
					"broker %d returned without its replica's log directory, but is still electable: ISR %v, ELR %v (metadata offset %d)", id, p.ISR, p.ELR, at)
			}
		}
	}
}
