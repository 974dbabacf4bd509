package task

import (
	"time"

	"seedlog/clock"
)

// stopwatch measures the time that a task spends outside Park. Only the task itself may access it.
type stopwatch struct {
	running bool
	start   clock.Instant // moved forward by the length of each Park
}

// StartStopwatch begins to measure how long t works. Time in Park does not count.
func (t *T) StartStopwatch() { t.watch = stopwatch{true, t.Now()} }

// StopStopwatch returns how long t has worked since StartStopwatch, or 0 if that was not called.
func (t *T) StopStopwatch() time.Duration {
	if !t.watch.running {
		return 0
	}
	t.watch.running = false
	return t.Now().Sub(t.watch.start)
}

func (t *T) resumeStopwatch(paused clock.Instant) {
	t.watch.start = t.watch.start.Add(t.Now().Sub(paused))
}
