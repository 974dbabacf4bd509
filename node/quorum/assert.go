package quorum

import (
	"seedlog/clock/task"
	"seedlog/node/raft"
)

// assertStep checks a step of the core in simulation.
func (h *Host) assertStep(t *task.T, e raft.Event, effects *raft.Effects) {
	rt := t.Runtime()
	if !task.Checked(rt) {
		return
	}
	if invariant, err := h.assertions.After(h.core, e, effects, h.now); err != nil {
		task.Violated(rt, invariant, "metadata quorum: %v", err)
	}
	// Only this task writes h.term.
	if term := h.term; term != nil && term.Image.Epoch != term.Epoch {
		task.Violated(rt, "I31", "the controller of epoch %d starts from metadata of epoch %d", term.Epoch, term.Image.Epoch)
	}
}
