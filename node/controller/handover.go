package controller

import (
	"slices"

	"seedlog/clock"
	"seedlog/node/internal/handover"
)

// announced returns d if its leader changes may happen now. Otherwise it returns a decision that announces them and
// defers the command; see package handover.
func (s *State) announced(d Decision, in Input) Decision {
	if in.HandOver == nil {
		return d
	}
	if notices := in.HandOver.Announce(s.image, d.Records, s.handOverReport, in.Now); len(notices) > 0 {
		return Decision{Records: notices}
	}
	return d
}

// HandedOver reports whether a deferred command must be decided again now.
func (s *State) HandedOver(w *handover.Wait, now clock.Instant) bool {
	return w.Over(s.handOverReport, now)
}

// handOverReport implements handover.Reports. A new controller assumes that a broker listens until its first heartbeat
// says otherwise.
func (s *State) handOverReport(broker int32) (r handover.Report, listens bool) {
	x := s.sessions[broker]
	if x == nil || !s.active(broker) {
		return handover.Report{}, false
	}
	return x.handOver, !x.ignoresNotices
}

// handOver elects the next in-sync replica after the leader in the replica list, wrapping around, so that
// repeated hand-overs reach every replica. If there is no other in-sync replica, the leader does not change.
func (c *change) handOver() {
	at := slices.Index(c.replicas, c.partition.Leader)
	for i := 1; i < len(c.replicas); i++ {
		next := c.replicas[(at+i)%len(c.replicas)]
		if c.mayBeElected(next) && !slices.Contains(c.removing, next) {
			c.acceptable = func(b int32) bool { return b == next }
			return
		}
	}
}
