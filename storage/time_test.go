package storage

import (
	"errors"
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/sim/simdisk"
)

func TestALookupByTimestampIsRightOrFailsAfterAFailedTruncation(t *testing.T) {
	for skip := range 12 {
		m := newMachine(t, 1)
		m.boot(func(tk *task.T, env Env) {
			l := must(openDir(tk, env, "/data/1").Create(tk, "a", [16]byte{1}, 0, Config{}))
			for i := range 6 {
				must(l.Append(tk, 0, numberedBatch(i), Client))
			}
			lookups := tk.Group().Sub("lookups")
			started := false
			m.d.OnCall(func(simdisk.Op, string) {
				if !l.truncating || started {
					return
				}
				started = true
				m.d.Arm(&simdisk.Injection{Fault: simdisk.ReadError, Skip: skip})
				m.d.StallFor(time.Second)
				lookups.Go("lookup", func(tk *task.T) {
					if found, err := l.OffsetForTime(tk, 0); err == nil && found.Offset != 0 {
						t.Errorf("when read %d fails, the lookup finds offset %d, want 0 or an error", skip, found.Offset)
					}
				})
			})

			err := l.TruncateTo(tk, 4)

			lookups.Wait(tk)
			if !started || (skip == 0 && !errors.Is(err, ErrOffline)) {
				t.Errorf("the lookup has not met a failed truncation: %v", err)
			}
		})
	}
}
