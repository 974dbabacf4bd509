// Package live is the task.Runtime for production: every task is a goroutine, and time comes from the system
// clock.
//
// Park and Wake do not allocate. Each task has a channel of capacity one that holds a pending wake-up, and a
// timer that is created on first use and then reused. Goroutines that are not tasks may also call Wake.
//
// With [Options.Chaos], tasks yield at random before they lock a task.Mutex and wherever task.Policy.Explore
// is called. This is for running a real node under the race detector, which finds no races in the simulator
// because only one task runs at a time there.
package live

import (
	"runtime"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

// Options choose how the runtime behaves.
type Options struct {
	// Chaos, if not zero, makes tasks yield at random before they lock a mutex. Its value is the random seed.
	Chaos uint64
	// WallOffset is added to the wall clock, for tests that open data that was written on another date.
	WallOffset time.Duration
	// Profiled labels the samples of CPU profiles with their tasks, and enables [Runtime.LockTimer]. Chaos overrides the latter.
	Profiled bool
}

// Runtime is a task.Runtime on goroutines.
type Runtime struct {
	start  time.Time
	offset time.Duration
	policy task.Policy
	labels *labels // nil unless Options.Profiled is set
}

// New returns a runtime whose monotonic clock starts now.
func New(o Options) *Runtime {
	rt := &Runtime{start: time.Now(), offset: o.WallOffset}
	if o.Profiled {
		rt.labels = &labels{byName: map[string]*slots{}}
		rt.policy = task.NewLockTimer(rt.Now)
	}
	if o.Chaos != 0 {
		rt.policy = &chaos{seed: o.Chaos}
	}
	return rt
}

// Now is the time since the runtime was made.
func (rt *Runtime) Now() clock.Instant { return clock.Instant(time.Since(rt.start)) }

// UnixMilli is the machine's wall clock, plus Options.WallOffset.
func (rt *Runtime) UnixMilli() int64 { return time.Now().UnixMilli() + rt.offset.Milliseconds() }

// Policy is nil unless Options.Chaos or Options.Profiled was set.
func (rt *Runtime) Policy() task.Policy { return rt.policy }

// LockTimer returns what measures the runtime's mutexes, or nil without Options.Profiled.
func (rt *Runtime) LockTimer() *task.LockTimer {
	timer, _ := rt.policy.(*task.LockTimer)
	return timer
}

// Cores implements task.Parallel.
func (rt *Runtime) Cores() int { return runtime.GOMAXPROCS(0) }

// parker is the runtime's state for one task. Only that task uses the timer.
type parker struct {
	token chan struct{}
	timer *time.Timer
}

// Start runs fn as a goroutine. If the task ends by a panic or by runtime.Goexit, the process crashes with a
// message that names the task.
func (rt *Runtime) Start(t *task.T, fn func(t *task.T)) {
	t.Impl = &parker{token: make(chan struct{}, 1)}
	go func() {
		if rt.labels != nil {
			defer rt.labels.leave(t.Name(), rt.labels.enter(t.Name()))
		}
		returned := false
		defer func() {
			if !returned {
				panic("task " + t.Name() + " ended by a panic or by Goexit")
			}
		}()
		fn(t)
		returned = true
	}()
}

// Park implements task.Runtime.
func (rt *Runtime) Park(t *task.T, until clock.Instant) task.Reason {
	p := t.Impl.(*parker)
	if until == clock.Never {
		<-p.token
		return task.Woken
	}
	select {
	case <-p.token:
		return task.Woken
	default:
	}
	d := until.Sub(rt.Now())
	if d <= 0 {
		return task.TimedOut
	}
	// The timer can be reused without draining its channel: since Go 1.23, neither Reset nor Stop leaves an old
	// tick there.
	if p.timer == nil {
		p.timer = time.NewTimer(d)
	} else {
		p.timer.Reset(d)
	}
	select {
	case <-p.token:
		p.timer.Stop()
		return task.Woken
	case <-p.timer.C:
		return task.TimedOut
	}
}

// Yield implements task.Runtime.
func (rt *Runtime) Yield(*task.T) { runtime.Gosched() }

// Wake implements task.Runtime.
func (rt *Runtime) Wake(t *task.T) {
	select {
	case t.Impl.(*parker).token <- struct{}{}:
	default:
	}
}

// Main runs fn as the task "main" of a new group. Call it from a goroutine that is not a task. When fn
// returns, the group is stopped. Main blocks until all of the group's tasks have ended.
func Main(rt *Runtime, fn func(t *task.T)) {
	done := make(chan struct{})
	g := task.NewGroup(rt, "main")
	task.NewGroup(rt, "root").Go("root", func(t *task.T) {
		g.Go("main", func(t *task.T) {
			fn(t)
			g.Stop()
		})
		g.Wait(t)
		close(done)
	})
	<-done
}
