package cluster

import (
	"fmt"
	"slices"

	"seedlog/checker"
)

// checkPartition checks a partition after a metadata batch has changed it. An epoch has one leader (I9 in
// docs/internals/invariants.md), and a replica that cannot have the committed records is not in the ISR (I8).
//
// The controller asserts the form of the lists itself, and its model checks which replicas stay eligible. If a mistake there
// costs records, [Replicas] reports that.
func (s *State) checkPartition(p *Partition, at int64) {
	fail := func(invariant, format string, args ...any) {
		s.v.Failf(invariant, p.Name(), "%s (metadata offset %d: replicas %v, ISR %v, ELR %v, leader %d in epoch %d, partition epoch %d)",
			fmt.Sprintf(format, args...), at, p.Replicas, p.ISR, p.ELR, p.Leader, p.LeaderEpoch, p.Epoch)
	}
	if leader, ok := p.leaders[p.LeaderEpoch]; ok && leader != p.Leader {
		fail(checker.OneLeaderPerEpoch, "this leader epoch already had another leader, broker %d", leader)
	}
	p.leaders[p.LeaderEpoch] = p.Leader

	for _, id := range p.ISR {
		b := s.Broker(id)
		// The end of the ELR feature moves a member into an empty ISR without electing it.
		switch joins := !s.loading && (p.Leader >= 0 || s.ELR()) && !slices.Contains(p.wasISR, id); {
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

// HasEligibleLog reports whether a member of p's ELR still has the log directory of its replica.
func (s *State) HasEligibleLog(p *Partition) bool {
	return slices.ContainsFunc(p.ELR, func(id int32) bool { return s.Broker(id) == nil || !p.lost(s.Broker(id)) })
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
