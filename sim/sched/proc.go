package sched

import (
	"fmt"
	"iter"
	"runtime/debug"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/sim/trace"
)

type (
	reason  = task.Reason
	instant = clock.Instant
)

type state uint8

const (
	runnable state = iota
	running
	parked
	held // delayed by the scheduler until its event fires
	ended
)

func (s state) String() string {
	return [...]string{"runnable", "running", "parked", "held back", "ended"}[s]
}

// proc is the scheduler's state for one task. See doc.go for the overview.
type proc struct {
	id       uint64
	t        *task.T
	rt       *Runtime
	fn       func(t *task.T)
	w        *worker // the coroutine that runs the task; nil before the task's first step
	state    state
	token    bool
	reason   reason // the result of the current Park
	onTime   reason // the result of Park if ev fires before a wake-up
	ev       event  // the scheduled event that resumes the task: a deadline, a spurious wake-up or the end of a delay
	priority int64
	streams  *taskStreams
	locks    []*task.Mutex // the mutexes that the task holds, in the order in which it locked them
	lockBuf  [4]*task.Mutex
	returned bool
	dumping  bool
	stack    string

	until   instant // the deadline of the last Park, on the process's clock
	nudged  bool    // set while NudgeIfIdle wakes the task
	spared  bool    // set if NudgeIfIdle must leave the current wait alone
	halfway instant // the deadline that was last passed to NoteHalfway

	newWait     bool   // set if NudgeNewWaits has yet to check the current wait
	waitLengths uint64 // the lengths of the waits since the last NudgeIfIdle, with a bit for each power of two

	prev, next *proc // links in the runtime's task list, in start order
}

func (p *proc) name() string { return p.rt.name + "/" + p.t.Name() }

// dead reports whether p's process was killed or the run has failed. A dead task is resumed only to unwind its
// stack.
func (p *proc) dead() bool { return p.rt.dead || p.rt.s.failure != nil }

// unwind is the private panic that ends a task that has been killed, or whose run is over.
type unwind struct{}

// yield hands control back to the scheduler, and returns when the scheduler picks p again. If p was killed or
// the run has ended meanwhile, it panics with unwind instead.
func (p *proc) yield() {
	for {
		more := p.w.yield(struct{}{})
		if p.dumping {
			p.dumping = false
			p.stack = ownStack()
			continue
		}
		if !more || p.dead() {
			panic(unwind{})
		}
		return
	}
}

// worker is a coroutine that runs one task after the other.
type worker struct {
	next  func() (struct{}, bool)
	stop  func()
	yield func(struct{}) bool
	p     *proc
}

func (s *Scheduler) worker(p *proc) *worker {
	if n := len(s.idle); n > 0 {
		w := s.idle[n-1]
		s.idle = s.idle[:n-1]
		w.p = p
		return w
	}
	w := &worker{p: p}
	w.next, w.stop = iter.Pull(w.loop)
	return w
}

func (w *worker) loop(yield func(struct{}) bool) {
	w.yield = yield
	growStack(0)
	for w.p != nil {
		w.p.run()
		if !yield(struct{}{}) {
			return
		}
	}
}

// growStack makes Go enlarge the caller's stack while that is still empty. Most tasks need this much. Go would otherwise
// double the stack several times, and adjust every frame on it each time. The argument keeps the array from being optimized away.
//
//go:noinline
func growStack(i int) byte {
	var frame [12 << 10]byte
	return frame[i]
}

func (p *proc) run() {
	defer p.finish()
	p.fn(p.t)
	p.returned = true
}

// finish checks how a task ended. It runs on the task's own stack, because a panic that passed through
// iter.Pull would be reported without that stack and without the seed.
func (p *proc) finish() {
	r := recover()
	s := p.rt.s
	switch {
	case p.dead():
	case p.returned && len(p.locks) > 0:
		s.fail(Locked, "ends while it holds "+p.locks[0].Class(), "")
	case p.returned:
		s.log.Add(trace.End, p.id, 0, 0)
	case r == nil:
		s.fail(Goexit, "ended by runtime.Goexit (a FailNow inside a task?)", "")
	default:
		s.fail(Panic, fmt.Sprint(r), string(debug.Stack()))
	}
	p.end()
}

// end marks p as ended and removes it from its runtime's task list.
func (p *proc) end() {
	p.state = ended
	p.locks = nil
	rt := p.rt
	if p.prev == nil {
		rt.first = p.next
	} else {
		p.prev.next = p.next
	}
	if p.next == nil {
		rt.last = p.prev
	} else {
		p.next.prev = p.prev
	}
	p.prev, p.next = nil, nil
}
