package control

import (
	"slices"

	"seedlog/clock"
	"seedlog/node/controller"
)

// BrokerRefused tells the active controller that a broker's port refuses connections, which suggests that the
// broker is dead. On a standby controller, the call does nothing.
func (h *Host) BrokerRefused(r controller.Refusal) {
	h.mu.Lock()
	taken := h.active && !slices.Contains(h.refusals, r)
	if taken {
		h.refusals = append(h.refusals, r)
	}
	h.mu.Unlock()
	if taken {
		h.arrived.Raise()
	}
}

func (h *Host) applyRefusals(now clock.Instant) {
	h.mu.Lock()
	refusals := h.refusals
	h.refusals = nil
	h.mu.Unlock()
	for _, r := range refusals {
		r.Since = h.clock.At(r.Since)
		h.state.BrokerRefused(r, now)
	}
}
