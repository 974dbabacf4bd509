package queue

import (
	"slices"
	"time"

	"seedlog/checker"
)

// pauseLease is how long before or after a delivery a missed pause can matter, with a margin for clock drift.
const pauseLease = 8 * time.Second

// MissedPause is a time at which the brokers could not all pause deliveries to a member, because one of them was
// unreachable or had restarted. An empty Member stands for all members.
type MissedPause struct {
	Member string
	Time   time.Duration
}

// checkAlone checks that a member holds no other record together with a last delivery attempt (invariant I50).
// It compares g with the member's earlier grants in all partitions.
func (j *judge) checkAlone(g *Grant, all []*judge) {
	last := g.Count == j.DeliveryLimit
	j.Count(checker.ShareLocks, 1)
	if last && g.First != g.Last {
		j.Failf(checker.LastAttemptAlone, j.Name, "offsets %d to %d share their last attempt", g.First, g.Last)
	}
	for _, other := range all {
		for _, e := range other.Grants {
			switch {
			case (!last && e.Count != j.DeliveryLimit) || e.Member != g.Member || e.Event >= g.Event || !other.stillHeld(e, g):
				continue
			case other.mayHaveLostLocks(e, g):
				j.Excuse(checker.ShareLocks, checker.LossWindow)
			case e.Broker != g.Broker && j.missedPause(e, g):
				j.Excuse(checker.ShareLocks, checker.MissedSharePause)
			default:
				j.Failf(checker.LastAttemptAlone, j.Name,
					"%s acquires offset %d with count %d from %s while it holds offset %d of %s with count %d from %s; the limit is %d",
					g.Member, g.First, g.Count, g.Broker, e.First, other.Name, e.Count, e.Broker, j.DeliveryLimit)
			}
			return
		}
	}
}

// stillHeld reports whether a lock of g certainly lasted until the later grant, which may be in another partition.
// Locks end with their leader epoch, so the same epoch must have another grant afterwards.
func (j *judge) stillHeld(g, later *Grant) bool {
	return g.Session != 0 && j.Alive[g.Session] >= later.Event &&
		slices.ContainsFunc(g.Offsets, func(offset int64) bool { return j.holds(g, offset, later) }) &&
		slices.ContainsFunc(j.Grants, func(o *Grant) bool { return o.Epoch == g.Epoch && o.Event >= later.Event })
}

func (h *History) missedPause(earlier, later *Grant) bool {
	return slices.ContainsFunc(h.MissedPauses, func(m MissedPause) bool {
		return (m.Member == "" || m.Member == later.Member) && earlier.Time-pauseLease <= m.Time && m.Time <= later.Time+pauseLease
	})
}
