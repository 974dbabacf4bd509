package node

import (
	"errors"

	"seedlog/clock"
	"seedlog/clock/task"
)

// errStopped means that Stop was called during startup.
var errStopped = errors.New("stopped while starting")

// runState tracks whether a node is starting, serving or stopping. Any task may use it.
type runState struct {
	loaded  task.Event  // the first metadata image is applied and, on a broker, the partitions are hosted
	ready   task.Event  // the node serves requests
	stop    task.Event  // Stop was called, or the node has failed
	last    task.Event  // the whole cluster stops, so no node can take over from this one
	changed task.Signal // raised after every change that startup or shutdown may wait for

	mu     task.Mutex
	failed error // the first fatal error
}

func (s *runState) init(rt task.Runtime) {
	s.loaded.Init(rt, "node.loaded")
	s.ready.Init(rt, "node.ready")
	s.stop.Init(rt, "node.stop")
	s.last.Init(rt, "node.last")
	s.changed.Init(rt, "node.changed")
	s.mu.Init(rt, "node.runState")
}

func (s *runState) running() bool { return s.ready.IsSet() && !s.stop.IsSet() }

func (s *runState) requestStop() {
	s.stop.Set()
	s.changed.Raise()
}

// fail stops the node with err. If it is called several times, Node.Run returns the first error.
func (s *runState) fail(err error) {
	s.mu.Lock()
	if s.failed == nil {
		s.failed = err
	}
	s.mu.Unlock()
	s.requestStop()
}

func (s *runState) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failed
}

// await waits for a condition, which it tests whenever s.changed is raised. If the node fails or is
// stopped first, await returns the failure or errStopped.
func (s *runState) await(t *task.T, holds func() bool) error {
	for {
		seen := s.changed.Generation()
		switch {
		case s.failure() != nil:
			return s.failure()
		case s.stop.IsSet():
			return errStopped
		case holds():
			return nil
		}
		s.changed.Wait(t, seen, clock.Never)
	}
}

// awaitDespiteStop is like await, but it puts off a requested stop until the given time.
func (s *runState) awaitDespiteStop(t *task.T, until clock.Instant, holds func() bool) error {
	for {
		seen := s.changed.Generation()
		switch {
		case s.failure() != nil:
			return s.failure()
		case s.last.IsSet():
			return errStopped
		case holds():
			return nil
		case t.Now() >= until:
			return errStopped
		}
		s.changed.Wait(t, seen, until)
	}
}

// goCritical runs the given function as a new task of g. If the function returns an error, the node stops with
// that error.
func (s *runState) goCritical(g *task.Group, name string, run func(*task.T) error) {
	g.Go(name, func(t *task.T) {
		if err := run(t); err != nil {
			s.fail(err)
		}
	})
}
