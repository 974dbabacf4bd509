package api

import (
	"errors"
	"testing"

	"seedlog/clock/live"
	"seedlog/clock/task"
)

// A request that waits for decoding memory keeps its frame, whose memory other requests may need. The queue of
// such requests must therefore be bounded.
func TestTheQueueForMemoryIsBounded(t *testing.T) {
	rt := live.New(live.Options{})
	live.Main(rt, func(tk *task.T) {
		var none, some budget
		none.init(rt, 10, 0)
		some.init(rt, 10, 8)
		var a, b reservation
		if a.take(tk, &none, "a", 8) != nil || b.take(tk, &some, "b", 8) != nil {
			t.Fatal("there is room")
		}
		var c reservation
		if err := c.take(tk, &none, "c", 3); !errors.Is(err, errBusy) {
			t.Errorf("nobody may wait, and somebody did: %v", err)
		}
		waiting := task.NewGroup(rt, "waiting")
		waiting.Go("six", func(tk *task.T) {
			var h reservation
			if err := h.take(tk, &some, "h", 6); err != nil {
				t.Error(err)
			}
			h.release()
		})
		for !some.hasWaiters() {
			tk.Yield()
		}
		if err := c.take(tk, &some, "c", 3); !errors.Is(err, errBusy) {
			t.Errorf("6 of 8 wait, and 3 more did: %v", err)
		}
		a.shrink(7)
		if err := c.take(tk, &none, "c", 3); err != nil {
			t.Errorf("what was not kept is not free: %v", err)
		}
		b.release()
		waiting.Wait(tk)
		if some.hasWaiters() || len(some.owners) != 0 {
			t.Errorf("%v is held, somebody waits: %v", some.owners, some.hasWaiters())
		}
	})
}

func TestAnOwnerLeavesMemoryForOthers(t *testing.T) {
	const total, small = 256 << 10, 1 << 10
	rt := live.New(live.Options{})
	live.Main(rt, func(tk *task.T) {
		fill := func(b *budget, owner string, n int64) (taken int64) {
			for b.reserve(tk, owner, n) == nil {
				taken += n
			}
			return taken
		}
		var b, whole budget
		b.init(rt, total, 0)
		if a, other := fill(&b, "a", total/8), fill(&b, "b", total/8); a != total/8*5 || other != total/8*3 {
			t.Errorf("two owners took %d and %d of %d", a, other, total)
		}
		whole.init(rt, total, 0)
		large := fill(&whole, "a", total)
		if more, other := fill(&whole, "a", small), fill(&whole, "b", small); large != total || more != total/16 || other != total/16 {
			t.Errorf("beside one request of %d, small ones of its owner took %d and those of another %d", large, more, other)
		}
		var tight budget
		tight.init(rt, total, 0)
		tight.soft = total / 8
		large = fill(&tight, "a", total/2)
		if other, tiny := fill(&tight, "b", small), fill(&tight, "b", small/8); large != total/2 || other != 0 || tiny == 0 {
			t.Errorf("under a soft limit, large requests took %d, small ones %d and the smallest %d", large, other, tiny)
		}
	})
}
