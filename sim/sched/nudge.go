package sched

import (
	"fmt"
	"math/bits"
	"strings"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

const (
	// nudgeSlack is how much later than necessary a task may plan to wake up. Timers round their deadlines.
	nudgeSlack = 20 * time.Millisecond
	// nudgeSteps limits the steps of a nudged task and of the tasks that it wakes.
	nudgeSteps = 1000
	// newWaitDelay is how soon after the start of a new wait Hooks.NewWaits is called. The process is usually idle by then.
	newWaitDelay = 5 * time.Millisecond
)

// NudgeIfIdle checks that no task of an idle process sleeps on work that it could do. It returns how many tasks it has
// checked, and an error about the first that had work. As for [Runtime.AuditIfIdle], no task may be waiting for the disk.
//
// A lost wake-up rarely fails a run, because a timeout or the next event wakes the task anyway. So this check wakes
// each task without a reason, while the time stands still. A task that was right to sleep looks at its state, finds
// nothing to do, and waits again. A task has slept on work if it, or a task that it wakes, does one of these instead:
//
//   - It adds an event to the trace, for example by sending a message, logging an event, starting a task or ending.
//   - It waits for an earlier deadline than before. That shows a timer which it had missed, or a disk call.
//
// The check cannot see work that only changes memory, or work that the task's own state does not mention.
func (rt *Runtime) NudgeIfIdle() (nudged int, err error) {
	for p := rt.first; p != nil; p = p.next {
		p.waitLengths = 0
	}
	return rt.nudgeTasks(false)
}

// NudgeNewWaits is like NudgeIfIdle, but wakes only the tasks that are in a new wait. Call it from [Hooks.NewWaits].
//
// It finds a poll that is written as a wait for a change. Such a task acts even if it is woken at once. Calls of
// NudgeIfIdle at random times would miss most short polls, and so report the mistake long after it was made.
func (rt *Runtime) NudgeNewWaits() (nudged int, err error) { return rt.nudgeTasks(true) }

// noteWait arranges a call of Hooks.NewWaits if the wait that p begins is new.
//
// Nudging every wait would double the steps of a run. But a poll has a deadline, and its interval usually tells it from
// the task's other waits. So a wait is new if the task has had none of about that length since the last NudgeIfIdle.
func (rt *Runtime) noteWait(p *proc) {
	hook := rt.s.hooks.NewWaits
	if hook == nil || p.spared || p.until == clock.Never {
		return
	}

	length := p.until.Sub(rt.Now())
	bit := uint64(1) << bits.Len64(uint64(length))
	if length <= nudgeSlack || p.waitLengths&bit != 0 {
		return
	}
	p.waitLengths |= bit
	p.newWait = true

	if now := rt.s.now; now >= rt.newWaitsAt {
		rt.newWaitsAt = now.Add(newWaitDelay)
		rt.At(rt.newWaitsAt, func() { hook(rt.machine) })
	}
}

func (rt *Runtime) nudgeTasks(onlyNew bool) (nudged int, err error) {
	if rt.paused || !rt.idle() {
		return 0, nil
	}

	s := rt.s
	defer s.suspendDisturbances()()

	for p := rt.first; p != nil; p = p.next {
		if p.spared || (onlyNew && !p.newWait) || p.until.Sub(rt.Now()) <= nudgeSlack {
			continue
		}

		nudged++
		until := p.until
		if work := s.nudge(p); work != "" {
			return nudged, fmt.Errorf("the task %s slept on work: when it is woken, %s", p.t.Name(), work)
		}

		// A deadline that counts from now would never arrive if each nudge postponed it. A new wait must still get its
		// later nudge, because a wake-up can be lost at any time.
		if !onlyNew && p.until > until {
			p.spared = true
		}
	}
	return nudged, nil
}

// Nudged reports whether NudgeIfIdle has ended t's last Park, and then forgets that. [task.Signal] calls it.
func (rt *Runtime) Nudged(t *task.T) bool {
	p := t.Impl.(*proc)
	nudged := p.nudged
	p.nudged = false
	return nudged
}

// Spare makes NudgeIfIdle leave t's next Park alone. [task.T.Poll] calls it.
func (rt *Runtime) Spare(t *task.T) { t.Impl.(*proc).spared = true }

// NoteHalfway lets a nudge halve t's wait, if the new wait has that deadline. [task.T.NoteHalfway] calls it.
func (rt *Runtime) NoteHalfway(t *task.T, until clock.Instant) { t.Impl.(*proc).halfway = until }

// suspendDisturbances lets tasks run straight to their next wait, until the returned function is called.
func (s *Scheduler) suspendDisturbances() (restore func()) {
	cfg := s.cfg
	hooks := s.hooks

	s.cfg = Calm()
	s.cfg.EpochMs = cfg.EpochMs
	s.hooks.Stall = nil
	s.hooks.Buggify = nil
	s.hooks.NewWaits = nil

	return func() {
		s.cfg = cfg
		s.hooks = hooks
	}
}

// nudge runs p and the tasks that it wakes until all wait again. It describes their first work, or returns "".
func (s *Scheduler) nudge(p *proc) (work string) {
	others := len(s.runnable) // the tasks of other processes, which must not run now
	p.nudged = true
	s.ready(p, task.Woken)

	for range nudgeSteps {
		last := len(s.runnable) - 1
		if last < others {
			return ""
		}

		next := s.runnable[last]
		s.runnable = s.runnable[:last]
		work = s.nudgeStep(next)
		p.nudged = false
		if work != "" {
			return next.t.Name() + " " + work + s.nextWait(next)
		}
	}
	return "the process stays busy"
}

// nextWait says where p waits now, because a name such as that of a connection's task does not tell what it was doing.
func (s *Scheduler) nextWait(p *proc) string {
	var frames []string
	for line := range strings.Lines(s.stackOf(p)) {
		frames = append(frames, strings.TrimSpace(line))
	}
	if len(frames) == 0 {
		return ""
	}

	// A signature has only the first line of a message, and must not change with the callers.
	return "\nand then waits in " + strings.Join(frames, ", from ")
}

// nudgeStep runs p until it waits, and describes the work that it did, or returns "".
func (s *Scheduler) nudgeStep(p *proc) (work string) {
	events := s.log.Count() - s.draws
	until := p.until
	s.resume(p)

	shortest := until.Sub(p.rt.Now()) - nudgeSlack
	after := p.until.Sub(p.rt.Now())

	// A task that wakes halfway to its timer can halve a wait without having missed anything. A timer that it has missed
	// still shows, once that timer is near or past.
	if p.until == p.halfway {
		shortest /= 2
	}

	switch {
	case s.log.Count()-s.draws > events || p.state == ended:
		return "acts"
	case p.until != clock.Never && after < shortest:
		return fmt.Sprintf("finds something due in %v", after)
	}
	return ""
}
