package storage

import (
	"errors"
	"slices"
	"testing"

	"seedlog/clock/task"
	"seedlog/storage/internal/layout"
)

// A read of damaged offsets must fail. An empty response would make the consumer wait forever without a sign
// of the damage.
func TestReadFailsWhenTheHighWatermarkIsInTheSameHole(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		l := newReplica(tk, env, 1)
		m.d.AddFlaw(layout.SegmentName(l.Path(), 0, layout.LogSuffix), 0, make([]byte, 8*len(numberedBatch(0))))
		ensure(slices.Equal(findDamage(tk, l), []Damage{{0, 8}}), "damage %v", l.Damage())
		l.SetHighWatermark(5)
		for range 2 { // the second read knows the position of the high watermark
			_, err := l.ReadInto(tk, 2, 1000, ToHighWatermark, true, nil)
			ensure(errors.Is(err, ErrCorrupt), "read: %v", err)
		}
	})
}
