package txn

import (
	"strings"
	"testing"

	"seedlog/clock"
)

func TestCheckNoticesACorruptState(t *testing.T) {
	for want, corrupt := range map[string]func(*host){
		"no timer":             func(h *host) { h.timer = clock.Never },
		"never times out":      func(h *host) { h.shard.ids[id].deadline = clock.Never },
		"list of committing":   func(h *host) { h.shard.committing[id] = h.shard.ids[id] },
		"no markers are being": func(h *host) { h.shard.ids[id].waiters = []waiter{{}} },
		"are counted":          func(h *host) { h.shard.idBytes++ },
	} {
		h := newHost(t, 0)
		h.do(add(Producer{7, 0}), Result{})
		armed := func(string) bool { return h.timer != clock.Never }
		h.expect(h.shard.CheckInvariants(armed, 0), nil)
		corrupt(h)
		if err := h.shard.CheckInvariants(armed, 0); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
