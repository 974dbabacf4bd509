package task

import (
	"sync/atomic"

	"seedlog/clock"
)

// Reason is the reason why Park returned.
type Reason uint8

const (
	// Woken means that Wake was called since the last Park, or that the wake-up was spurious. The caller must
	// check its condition again.
	Woken Reason = iota
	// TimedOut means that the deadline has passed.
	TimedOut
	// Stopping means that the task's group was stopped. Every later [T.Park] returns Stopping at once.
	Stopping
)

func (r Reason) String() string {
	switch r {
	case Woken:
		return "woken"
	case TimedOut:
		return "timed out"
	default:
		return "stopping"
	}
}

// Runtime provides the tasks, clock and lock policy of one process. Packages clock/live and sim/sched
// implement it. Other code uses it through [T], [Group] and the locks.
type Runtime interface {
	clock.Clock

	// Start initializes t and runs fn asynchronously as a new task. It is called under a Mutex and must not block.
	// t can be woken as soon as Start returns.
	Start(t *T, fn func(t *T))
	// Park blocks the calling task t until the deadline, or until Wake(t) has been called since the last Park.
	// Several calls of Wake count as one. Park may return Woken spuriously, and ignores whether the group is
	// stopping.
	Park(t *T, until clock.Instant) Reason
	// Yield lets other runnable tasks run. t stays runnable, and a pending wake-up stays pending.
	Yield(t *T)
	// Wake makes t's current or next Park return. Any task may call it, and so may goroutines that are not tasks,
	// such as those of the real disk and network implementations. It never blocks.
	Wake(t *T)
	// Policy returns the hooks that locks call in the simulator and in tests. It returns nil in production.
	Policy() Policy
}

// Policy has hooks that [Mutex] and [Published] call. The simulator's Policy fails a run that locks a held
// Mutex or breaks the lock order, and switches tasks where a goroutine could be pre-empted in production.
// Package clock/live has one that yields at random, for use with the race detector.
type Policy interface {
	// Locking is called to lock m. It reports whether to lock the underlying sync.Mutex, which the simulator does
	// not need because it runs one task at a time.
	Locking(m *Mutex) bool
	// Unlocking is called to unlock m. It reports whether to unlock the underlying sync.Mutex.
	Unlocking(m *Mutex) bool
	// Explore is called at points where another task could run in production.
	Explore()
}

// T is one task. It is made by [Group.Go] and lives until its function returns.
type T struct {
	rt    Runtime
	group *Group
	name  string
	fn    func(t *T)

	number uint32
	syncs  uint32 // counts the calls of NoteSync; only the task itself uses it

	// `in` is the wait list that the task is in, and next and prev are its neighbours there. The Mutex of the
	// list's owner guards all three.
	in         *waiters
	next, prev *T
	// liveNext and livePrev link the task into its group's list of tasks. The group's Mutex guards them.
	liveNext, livePrev *T

	watch stopwatch

	// Impl holds the Runtime's own state for the task.
	Impl any
}

// Name returns the task's name, as shown in traces and dumps.
func (t *T) Name() string { return t.name }

// Number returns t's position in the start order of its group. Pass it to [Shards.Of] to spread tasks over the
// shards.
func (t *T) Number() uint32 { return t.number }

// Group is the group the task belongs to.
func (t *T) Group() *Group { return t.group }

// Runtime returns the runtime that runs the task.
func (t *T) Runtime() Runtime { return t.rt }

// Now is the monotonic time.
func (t *T) Now() clock.Instant { return t.rt.Now() }

// UnixMilli is the wall clock in milliseconds.
func (t *T) UnixMilli() int64 { return t.rt.UnixMilli() }

// Park waits until t is woken, the deadline passes, or t's group stops. Woken may be
// spurious.
func (t *T) Park(until clock.Instant) Reason {
	if t.group.stopping.Load() {
		return Stopping
	}
	if t.watch.running {
		defer t.resumeStopwatch(t.Now())
	}
	r := t.rt.Park(t, until)
	if t.group.stopping.Load() {
		return Stopping
	}
	return r
}

// Poll is like Park, for a task that may have work although nothing has woken it, and that looks again at the deadline.
// The simulator does not report such a task as sleeping on work; see [Signal.Wait].
func (t *T) Poll(until clock.Instant) Reason {
	if x, ok := t.rt.Policy().(nudger); ok {
		x.Spare(t)
	}
	return t.Park(until)
}

// ParkHard waits until t is woken, even if its group stops. It is for short waits, such as for a Gate or for a
// turn to do disk I/O, where stopping must not interrupt a sequence of writes. It may return spuriously.
func (t *T) ParkHard() { t.rt.Park(t, clock.Never) }

// Yield lets other runnable tasks run first. Use it before a costly operation that they could share, such as a
// sync. It is only a hint, so correctness must not depend on it.
func (t *T) Yield() { t.rt.Yield(t) }

// Sleep waits until the instant. It returns false if the group stops first.
func (t *T) Sleep(until clock.Instant) bool {
	for t.Now() < until {
		if t.Park(until) == Stopping {
			return false
		}
	}
	return !t.Stopping()
}

// Wake lets t's current or next park return.
func (t *T) Wake() { t.rt.Wake(t) }

// Stopping reports whether t's group was told to stop.
func (t *T) Stopping() bool { return t.group.stopping.Load() }

// Go starts a sibling task in t's group.
func (t *T) Go(name string, fn func(t *T)) *T { return t.group.Go(name, fn) }

// stopFlag is atomic so that Park can read it without the group's Mutex.
type stopFlag = atomic.Bool
