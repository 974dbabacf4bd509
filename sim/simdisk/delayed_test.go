package simdisk

import (
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/disk"
)

func TestDelayedReportsACallThatOutlastsCalmDown(t *testing.T) {
	m := newMachine(t, 1, Config{Latency: None{}})
	var during, after bool
	m.boot(t, func(tk *task.T, d *Mount) {
		f := must(d.Open(tk, "/data/f", disk.Create))
		m.d.StallFor(50 * time.Second)
		tk.Go("heal", func(tk *task.T) {
			tk.Sleep(tk.Now().Add(time.Second))
			m.d.CalmDown()
			tk.Sleep(tk.Now().Add(40 * time.Second))
			during = m.d.Delayed()
		})
		check(f.Sync(tk))
		after = m.d.Delayed()
	})
	if !during || after {
		t.Errorf("Delayed is %v during the sync and %v after it, want true and false", during, after)
	}
}
