package task

import "seedlog/clock"

// Event is a condition that becomes true once and stays true.
type Event struct {
	mu      Mutex
	set     bool
	waiters waiters
}

// Init initializes an embedded Event as not set. No task may be waiting for it.
func (e *Event) Init(rt Runtime, class string) {
	e.mu.Init(rt, class)
	e.set = false
}

// NewEvent returns an event that is not set.
func NewEvent(rt Runtime, class string) *Event {
	e := new(Event)
	e.Init(rt, class)
	return e
}

// Set makes the event true and wakes its waiters. A second call has no effect.
func (e *Event) Set() {
	e.mu.Lock()
	e.set = true
	e.waiters.wakeAll()
	e.mu.Unlock()
}

// IsSet reports whether the event is true.
func (e *Event) IsSet() bool {
	e.mu.Lock()
	set := e.set
	e.mu.Unlock()
	return set
}

// Wait waits until the event is set, and then returns Woken. It returns early if the deadline passes or t's
// group stops.
func (e *Event) Wait(t *T, until clock.Instant) Reason {
	return await(t, &e.mu, &e.waiters, func() bool { return e.set }, until)
}

// Signal is a generation counter. Raise increments it and wakes all tasks that wait for a newer generation. It
// works like a condition variable, but cannot lose a wake-up.
type Signal struct {
	mu      Mutex
	gen     uint64
	waiters waiters
}

// Init initializes an embedded Signal.
func (s *Signal) Init(rt Runtime, class string) { s.mu.Init(rt, class) }

// NewSignal returns a signal of generation zero.
func NewSignal(rt Runtime, class string) *Signal {
	s := new(Signal)
	s.Init(rt, class)
	return s
}

// Generation returns the current generation. To wait for a condition, call Generation, check the condition,
// and pass the generation to Wait. In that order, no Raise can be missed.
func (s *Signal) Generation() uint64 {
	s.mu.Lock()
	gen := s.gen
	s.mu.Unlock()
	return gen
}

// Raise increments the generation and wakes all waiters.
func (s *Signal) Raise() {
	s.mu.Lock()
	s.gen++
	s.waiters.wakeAll()
	s.mu.Unlock()
}

// Wait waits until the generation is greater than the argument "seen", and then returns Woken. It returns
// early if the deadline passes or t's group stops.
//
// Wait is for a task that has nothing to do, and that looks at its state again afterwards. The simulator checks the
// first: it sometimes ends the wait of a broker's task without a Raise, and fails the run if the task then finds work.
func (s *Signal) Wait(t *T, seen uint64, until clock.Instant) Reason {
	return await(t, &s.mu, &s.waiters, func() bool { return s.gen > seen || nudged(s.mu.policy, t) }, until)
}

// Sleep is like Wait, for a task that acts whenever the wait ends. An example is the pause between two heartbeats, which
// a Raise ends early. The simulator never ends it without a Raise.
func (s *Signal) Sleep(t *T, seen uint64, until clock.Instant) Reason {
	return await(t, &s.mu, &s.waiters, func() bool { return s.gen > seen }, until)
}
