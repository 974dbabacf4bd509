package sched

import (
	"seedlog/clock"
	"seedlog/clock/task"
)

// Main is the simulated counterpart of live.Main. It runs fn as the task "main" on a new scheduler, configured
// from the seed, and returns the run's failure or nil. When fn returns, its group is stopped and all the
// group's tasks must end.
func Main(seed uint64, fn func(t *task.T)) error {
	s := New(seed, DrawConfig(Stream(seed, "config")), nil)
	defer s.Close()
	rt := s.NewRuntime("main", ClockParams{})
	g := task.NewGroup(rt, "main")
	g.Go("main", func(t *task.T) {
		fn(t)
		g.Stop()
	})
	s.Run(func() bool { return rt.first == nil }, clock.Never)
	if s.failure != nil {
		return s.failure
	}
	return nil
}
