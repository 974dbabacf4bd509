package txnmodel

import (
	"slices"

	"seedlog/clock"
)

// checkInvariants runs the shard's own checks. Only the timers of h.ids are tracked, so all others count as running.
func (h *host) checkInvariants() {
	armed := func(id string) bool {
		return !slices.ContainsFunc(h.ids, func(x *transactionalID) bool { return x.id == id && x.timer == clock.Never })
	}
	if err := h.shard.CheckInvariants(armed, -1); err != nil {
		h.t.Fatalf("%v", err)
	}
}
