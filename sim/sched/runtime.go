package sched

import (
	"fmt"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/sim/trace"
)

// ClockParams is how a machine's clocks differ from the simulated time.
type ClockParams struct {
	SkewMs   int64 // the milliseconds by which the wall clock is ahead, not counting drift
	DriftPPM int64 // the microseconds that the wall clock and the monotonic clock gain per second
}

// Runtime runs one incarnation of a machine, which is one simulated process from its start to its end. It
// implements task.Runtime and task.Policy. The package comment has the overview.
type Runtime struct {
	s       *Scheduler
	id      uint64
	name    string
	machine string
	clock   ClockParams
	base    clock.Instant // added to the drifted simulated time to give Now
	dead    bool
	paused  bool
	frozen  []*proc // runnable tasks that wait for Resume

	audits   []func()
	accounts []Account

	newWaitsAt clock.Instant // the simulated time of the last scheduled call of Hooks.NewWaits

	first, last *proc
}

// monotonicStart is the value of Runtime.Now at boot. It need not be 0, because package clock allows a
// monotonic clock to start at any value.
const monotonicStart = clock.Instant(time.Hour)

// NewRuntime boots a new incarnation of the machine. The incarnation is named after the machine and its boot
// count, such as "broker1#2".
func (s *Scheduler) NewRuntime(machine string, c ClockParams) *Runtime {
	s.boots[machine]++
	rt := &Runtime{
		s: s, id: uint64(len(s.runtimes) + 1), machine: machine, clock: c,
		name: fmt.Sprintf("%s#%d", machine, s.boots[machine]),
	}
	rt.base = monotonicStart - drifted(s.now, c.DriftPPM)
	s.runtimes = append(s.runtimes, rt)
	s.log.AddString(trace.Boot, rt.id, rt.name)
	return rt
}

// Name is the incarnation's name, such as "broker1#2".
func (rt *Runtime) Name() string { return rt.name }

// Machine is the machine's name.
func (rt *Runtime) Machine() string { return rt.machine }

// Scheduler returns the scheduler that runs rt.
func (rt *Runtime) Scheduler() *Scheduler { return rt.s }

// drifted converts a simulated time to the reading of a clock that runs fast by ppm parts per million. The
// result never decreases as the simulated time advances.
func drifted(now clock.Instant, ppm int64) clock.Instant {
	q, r := int64(now)/1e6, int64(now)%1e6
	return now + clock.Instant(q*ppm+r*ppm/1e6)
}

// Now is the incarnation's monotonic clock.
func (rt *Runtime) Now() clock.Instant { return rt.base + drifted(rt.s.now, rt.clock.DriftPPM) }

// UnixMilli is the machine's wall clock.
func (rt *Runtime) UnixMilli() int64 {
	return rt.s.cfg.EpochMs + rt.clock.SkewMs + int64(drifted(rt.s.now, rt.clock.DriftPPM))/1e6
}

// SimTime converts a reading of rt's monotonic clock to simulated time. It returns the earliest simulated time
// at which rt.Now() >= local.
func (rt *Runtime) SimTime(local clock.Instant) clock.Instant {
	left := int64(local.Sub(rt.Now()))
	switch {
	case left <= 0:
		return rt.s.now
	case left > 1<<60:
		return clock.Never
	case rt.clock.DriftPPM == 0:
		return rt.s.now + clock.Instant(left)
	}
	// Integer rounding prevents an exact inversion of the drift. So start slightly too early, and step forward one
	// nanosecond at a time.
	per := 1_000_000 + rt.clock.DriftPPM
	at := rt.s.now + clock.Instant(left/per*1_000_000+left%per*1_000_000/per) - 2
	at = max(at, rt.s.now)
	for rt.base+drifted(at, rt.clock.DriftPPM) < local {
		at++
	}
	return at
}

// Jump moves the machine's wall clock by ms milliseconds. The monotonic clock is not affected.
func (rt *Runtime) Jump(ms int64) {
	rt.clock.SkewMs += ms
	rt.s.log.Add(trace.Jump, rt.id, uint64(ms), 0)

	// A jump can make work due, and no real machine wakes a task for that.
	for p := rt.first; p != nil; p = p.next {
		p.spared = true
	}
}

// Clock returns the clock parameters to pass to the machine's next incarnation.
func (rt *Runtime) Clock() ClockParams { return rt.clock }

// Policy returns rt, which also implements task.Policy.
func (rt *Runtime) Policy() task.Policy { return rt }

// Start implements task.Runtime.
func (rt *Runtime) Start(t *task.T, fn func(t *task.T)) {
	s := rt.s
	p := &proc{t: t, rt: rt, fn: fn}
	p.locks = p.lockBuf[:0]
	p.ev.pos, p.ev.p = -1, p
	t.Impl = p

	// A killed task's deferred calls still run, and may start tasks. A real process would be gone, so these never run.
	if rt.dead || s.muted() {
		p.state = ended
		return
	}

	s.nextProc++
	p.id = s.nextProc
	p.streams = s.streamsOf(rt.machine, t.Name())
	p.priority = int64(p.streams.picks.Uint64() >> 2)

	p.prev = rt.last
	if rt.last == nil {
		rt.first = p
	} else {
		rt.last.next = p
	}
	rt.last = p

	s.log.AddString(trace.Start, p.id, t.Name())
	s.ready(p, task.Woken)
}

// Park implements task.Runtime.
func (rt *Runtime) Park(t *task.T, until clock.Instant) task.Reason {
	p := t.Impl.(*proc)
	s := rt.s
	if p.dead() {
		panic(unwind{})
	}
	if s.cur != p {
		s.failHere(Misuse, "parks %s, which is another task", p.name())
	}
	if len(p.locks) > 0 {
		s.failHere(Locked, "parks while it holds %s", p.locks[0].Class())
	}

	p.until = until
	at := rt.SimTime(until)
	switch {
	case p.token:
		p.token = false
		s.ready(p, task.Woken)
	case at <= s.now:
		s.ready(p, task.TimedOut)
	default:
		s.park(p, at)
		rt.noteWait(p)
	}

	// The task yields even if it need not wait. A task that polls would otherwise never let time advance or others run.
	p.yield()
	p.spared = false
	p.newWait = false
	return p.reason
}

// Yield implements task.Runtime.
func (rt *Runtime) Yield(t *task.T) {
	p := t.Impl.(*proc)
	s := rt.s
	if p.dead() {
		panic(unwind{})
	}
	if len(p.locks) > 0 {
		s.failHere(Locked, "yields while it holds %s", p.locks[0].Class())
	}
	s.preempt()
}

// park makes p wait until the simulated time reaches `at`. It sometimes schedules an earlier, spurious wake-up
// instead.
func (s *Scheduler) park(p *proc, at clock.Instant) {
	p.state = parked
	p.onTime = task.TimedOut
	if r := p.streams.disturbances; r.oneIn(s.cfg.SpuriousEvery) {
		if early := s.now + 1 + clock.Instant(r.Uint64()%2e6); early < at {
			at = early
			p.onTime = task.Woken
		}
	}
	if at != clock.Never {
		s.heap.push(at, &p.ev)
	}
}

// Wake implements task.Runtime.
func (rt *Runtime) Wake(t *task.T) {
	p := t.Impl.(*proc)
	if p.rt.dead || p.state == ended || rt.s.muted() {
		return
	}

	if p.state == parked {
		rt.s.ready(p, task.Woken)
		return
	}

	// The task may have checked its condition and yielded before its Park. The token keeps this wake-up from being lost.
	p.token = true
}

// Kill ends the incarnation at this instant, as kill -9 does. If one of rt's own tasks calls Kill, the call
// does not return. The tasks' deferred calls still run as their stacks are unwound, but have no effect on the
// simulation.
func (rt *Runtime) Kill() {
	s := rt.s
	if rt.dead || s.closing {
		return
	}

	// The flag is set before any task is unwound, so that the tasks' deferred calls have no effect.
	rt.dead = true
	s.log.AddString(trace.Kill, rt.id, rt.name)

	switch {
	case s.cur != nil:
		// Only the loop may resume tasks, so the unwinding waits until the calling task has yielded.
		s.reaping = append(s.reaping, rt)
		if s.cur.rt == rt {
			panic(unwind{})
		}
	case s.running:
		s.reaping = append(s.reaping, rt)
		s.reap()
	default:
		s.onLoop(func() { s.unwindAll(rt) })
	}
}

// Dead reports whether the incarnation was killed.
func (rt *Runtime) Dead() bool { return rt.dead }

// Tasks is the number of rt's tasks that have not ended.
func (rt *Runtime) Tasks() int {
	n := 0
	for p := rt.first; p != nil; p = p.next {
		n++
	}
	return n
}

// Pause suspends rt's tasks, as SIGSTOP does. The clocks keep running.
func (rt *Runtime) Pause() {
	s := rt.s
	if rt.paused || rt.dead {
		return
	}
	rt.paused = true
	s.log.Add(trace.Pause, rt.id, 0, 0)
	kept := s.runnable[:0]
	for _, p := range s.runnable {
		if p.rt == rt {
			rt.frozen = append(rt.frozen, p)
		} else {
			kept = append(kept, p)
		}
	}
	clear(s.runnable[len(kept):])
	s.runnable = kept
}

// Resume undoes Pause.
func (rt *Runtime) Resume() {
	if !rt.paused {
		return
	}
	rt.paused = false
	rt.s.log.Add(trace.Resume, rt.id, 0, 0)
	rt.s.runnable = append(rt.s.runnable, rt.frozen...)
	rt.frozen = nil
}

// Delay blocks t for a simulated duration and ignores wake-ups, like a blocking device call.
func (s *Scheduler) Delay(t *task.T, d time.Duration) {
	p := t.Impl.(*proc)
	for until := s.now.Add(d); s.now < until; {
		p.rt.Park(t, p.rt.base+drifted(until, p.rt.clock.DriftPPM))
	}
}
