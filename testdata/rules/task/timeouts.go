package task

import (
	"time"

	"seedlog/clock/task"
)

const (
	briefPause = 4 * time.Second
	longPause  = 5 * time.Second // want `a fixed timeout`
	hourly     = time.Hour       // want `a fixed timeout`
	twice      = 2 * briefPause  // want `a fixed timeout`
	waitMs     = 30_000          // want `a fixed timeout`
	scaled     = task.Timeout(time.Minute)
	varied     = time.Minute
	excused    = time.Minute //fixed: clients rely on it
)

// Wait uses each kind of timeout.
func Wait(t *task.T) {
	t.Sleep(t.Deadline(scaled))
	t.Sleep(t.Now().Add(task.Knob(t.Runtime(), "varied", time.Second, varied)))
	t.Sleep(t.Now().Add(briefPause + longPause + hourly + excused))
	t.Sleep(t.Now().Add(10 * time.Second)) // want `a fixed timeout`
}
