package groupmodel

import (
	"cmp"

	"seedlog/node/group"
)

// checkInvariants runs the shard's own checks.
func (h *host) checkInvariants() {
	armed := func(k group.TimerKey) bool {
		_, ok := h.timers[k]
		return ok
	}
	if err := cmp.Or(h.shard.CheckRecords(), h.shard.CheckInvariants(armed, len(h.open))); err != nil {
		h.t.Fatalf("%v", err)
	}
}
