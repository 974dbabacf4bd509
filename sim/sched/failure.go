package sched

import (
	"fmt"
	"runtime"
	"strings"

	"seedlog/clock"
	"seedlog/clock/task"
)

// Kinds of failure.
const (
	Panic     = "panic"
	Goexit    = "goexit"
	Deadlock  = "deadlock"
	Livelock  = "livelock"
	HeldMutex = "held-mutex" // locked while held, or unlocked while not held
	LockOrder = "lock-order"
	Locked    = "locked" // parked or ended with a Mutex held
	Misuse    = "misuse" // a *task.T was used incorrectly
	Invariant = "invariant"
)

// Failure is why a run ended.
type Failure struct {
	Kind  string
	Seed  uint64
	Task  string // the running task, or empty
	Text  string
	Now   clock.Instant // the simulated time of the failure
	Stack string        // the running task's stack, if that task panicked
	Tasks string        // what each task was waiting for
}

// Error returns a full report of several lines.
func (f *Failure) Error() string {
	var s strings.Builder
	fmt.Fprintf(&s, "%s at %d.%06ds, seed=%d", f.Kind, f.Now/1e9, f.Now%1e9/1e3, f.Seed)
	if f.Task != "" {
		fmt.Fprintf(&s, ", task %s", f.Task)
	}
	fmt.Fprintf(&s, ": %s", f.Text)
	if f.Stack != "" {
		fmt.Fprintf(&s, "\n%s", f.Stack)
	}
	if f.Tasks != "" {
		fmt.Fprintf(&s, "\ntasks:\n%s", f.Tasks)
	}
	return s.String()
}

// Failure is why the run failed, or nil.
func (s *Scheduler) Failure() *Failure { return s.failure }

// Fail ends the run as failed. Only the first failure is kept. If a task calls Fail, the call returns
// normally, and the task is unwound the next time it waits.
func (s *Scheduler) Fail(kind, format string, args ...any) {
	s.fail(kind, fmt.Sprintf(format, args...), "")
}

func (s *Scheduler) fail(kind, text, stack string) {
	if s.failure != nil || s.closing {
		return
	}
	s.failure = &Failure{Kind: kind, Seed: s.seed, Text: text, Now: s.now, Stack: stack}
	if s.cur != nil {
		s.failure.Task = s.cur.name()
	}
}

// failHere fails the run and unwinds the caller.
func (s *Scheduler) failHere(kind, format string, args ...any) {
	s.fail(kind, fmt.Sprintf(format, args...), "")
	panic(unwind{})
}

// Dump returns a description, of one or more lines per task, of what each unfinished task is doing. Dump must
// not be called from a task or a callback.
func (s *Scheduler) Dump() (dump string) {
	s.onLoop(func() { dump = s.dump() })
	return dump
}

func (s *Scheduler) dump() string {
	var b strings.Builder
	for _, rt := range s.runtimes {
		if rt.dead {
			continue
		}
		for p := rt.first; p != nil; p = p.next {
			fmt.Fprintf(&b, "  %s: %s", p.name(), p.state)
			if p.ev.pos >= 0 {
				fmt.Fprintf(&b, " until %s", s.heap.slots[p.ev.pos].at.Sub(0))
			}
			if p.token {
				b.WriteString(", wake pending")
			}
			b.WriteString("\n")
			b.WriteString(s.stackOf(p))
		}
	}
	return b.String()
}

// stackOf returns the stack of a waiting task, which it resumes just long enough to record it.
func (s *Scheduler) stackOf(p *proc) string {
	if p.w == nil || p.state == running || p.state == ended {
		return ""
	}
	p.dumping = true
	p.w.next()
	return p.stack
}

// ownStack returns the calling task's stack without the frames that implement waiting.
func ownStack() string {
	var pcs [64]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs[:])])
	var b strings.Builder
	for n := 0; n < 8; {
		f, more := frames.Next()
		fn := f.Function
		if !strings.HasPrefix(fn, "seedlog/sim/sched.(*") && !strings.HasPrefix(fn, "seedlog/clock/task.") &&
			!strings.HasPrefix(fn, "iter.") && !strings.HasPrefix(fn, "runtime.") && fn != "" {
			fmt.Fprintf(&b, "      %s %s:%d\n", fn[strings.LastIndexByte(fn, '/')+1:],
				f.File[strings.LastIndexByte(f.File, '/')+1:], f.Line)
			n++
		}
		if !more {
			break
		}
	}
	return b.String()
}

// deadlock fails a run in which no task is runnable and no event is pending.
func (s *Scheduler) deadlock() {
	n := 0
	for _, rt := range s.runtimes {
		for p := rt.first; p != nil; p = p.next {
			n++
		}
	}
	s.fail(Deadlock, fmt.Sprintf("%d tasks are blocked, and no event is pending", n), "")
}

// owner returns the name of a Mutex's holder.
func owner(m *task.Mutex) string {
	if m.State.Owner == nil {
		return "the world"
	}
	return m.State.Owner.Impl.(*proc).name()
}
