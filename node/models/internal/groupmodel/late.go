package groupmodel

import (
	"maps"
	"slices"

	"seedlog/node/internal/groups/grouptest"
	"seedlog/sim/model"
)

// noteEpochs extends h.epochs with the members' current epochs, and forgets the members that have left.
func (h *host) noteEpochs() {
	before := h.epochs
	h.epochs = map[string][]int32{}
	for id, epoch := range h.MemberEpochs() { //order: each entry is independent
		if epoch > 0 {
			h.epochs[id] = append(slices.DeleteFunc(before[id], func(e int32) bool { return e >= epoch }), epoch)
		}
	}
}

// lateHeartbeat returns a step that delivers a heartbeat from a connection that its member gave up at least two epochs
// ago. Kafka accepts only the current and the previous epoch, so the heartbeat must be fenced and change nothing.
func (h *host) lateHeartbeat(send func(member string, epoch int32) (code int16)) func() {
	return func() {
		for _, id := range slices.Sorted(maps.Keys(h.epochs)) {
			if epochs := h.epochs[id]; len(epochs) > 2 {
				before := h.Shard.Dump()
				code := send(id, model.Pick(h.t, "epoch of "+id, epochs[:len(epochs)-2]))
				h.Expect("a late heartbeat", grouptest.ErrName(code), "FENCED_MEMBER_EPOCH")
				h.Expect("the state after a late heartbeat", h.Shard.Dump(), before)
				h.t.Reach("late-heartbeat")
			}
		}
	}
}
