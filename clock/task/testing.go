package task

import (
	"fmt"

	"seedlog/clock"
)

// Tester is an optional interface of a [Policy], through which the simulator varies the broker's behavior and
// evaluates its assertions. Each method backs the function of the same name in this file. Without a Tester,
// those functions cost only a call and a nil check.
type Tester interface {
	// Knob returns the run's value for the named size or threshold, in the range [least, usual].
	Knob(name string, least, usual int64) int64
	// Buggify reports whether to take a rare path now.
	Buggify(name string) bool
	// Violated fails the run because an invariant does not hold.
	Violated(invariant, text string)
	// Audit registers a function that checks assertions while the simulated process is idle.
	Audit(check func())
	// Report passes a fact about the node's state to the simulator's checkers.
	Report(fact any)
}

// Knob returns the value of the named size or threshold. In production it returns the argument "usual". In
// simulation some seeds get a smaller value from the range [least, usual], whose lower bound must be positive.
// A name has one value for a whole run, on all nodes.
func Knob[N ~int | ~int32 | ~int64](rt Runtime, name string, least, usual N) N {
	if x, ok := rt.Policy().(Tester); ok {
		return N(x.Knob(name, int64(least), int64(usual)))
	}
	return usual
}

// Buggify reports whether the caller should take the named code path, which is rare but correct, so that the
// path gets tested. It always returns false in production. In simulation some seeds enable the path, and
// Buggify then returns true at random until the run stops injecting faults.
func Buggify(rt Runtime, name string) bool {
	x, ok := rt.Policy().(Tester)
	return ok && x.Buggify(name)
}

// Checked reports whether assertions are evaluated. It is false in production.
func Checked(rt Runtime) bool {
	_, ok := rt.Policy().(Tester)
	return ok
}

// Violated fails a simulated run, reporting a violation of the given invariant from docs/internals/invariants.md. It
// does nothing in production, and may be called with locks held.
func Violated(rt Runtime, invariant, format string, args ...any) {
	if x, ok := rt.Policy().(Tester); ok {
		x.Violated(invariant, fmt.Sprintf(format, args...))
	}
}

// Audit registers a function that the simulator calls occasionally while the process is idle. Idle means that
// every task is waiting, but none for the disk, so no change is half done and no wake-up is pending. The
// function runs outside any task; it may lock a Mutex and must not wait. In production it is never called.
func Audit(rt Runtime, check func()) {
	if x, ok := rt.Policy().(Tester); ok {
		x.Audit(check)
	}
}

// Report passes a fact to the simulator, which compares it with all nodes' disks. It may be called
// with locks held. Call it only if [Checked], so that production allocates nothing.
func Report(rt Runtime, fact any) {
	if x, ok := rt.Policy().(Tester); ok {
		x.Report(fact)
	}
}

// accountant is the optional interface of a [Policy] that looks for leaks.
type accountant interface {
	Account(name string, read func() (held, needed int64))
}

// Account registers a budget, queue, pin or kind of waiter that the simulator checks for leaks. read returns how much is
// held, and how much of that is needed by something that may last, such as a waiting request or a cached value. The two
// must become equal on a calm node, and held must be 0 after a clean stop. read may run between any two steps of the
// tasks, and must neither lock nor wait. Call Account only if [Checked], so that production allocates nothing.
func Account(rt Runtime, name string, read func() (held, needed int64)) {
	if x, ok := rt.Policy().(accountant); ok {
		x.Account(name, read)
	}
}

// nudger is the optional interface of a [Policy] that looks for lost wake-ups.
type nudger interface {
	Nudged(t *T) bool
	Spare(t *T)
	NoteHalfway(t *T, until clock.Instant)
}

// NoteHalfway tells the simulator that t's wait until that instant may end halfway to its next timer, as the waits on a stall
// clock do. Such a wait may become up to half as long when t is woken without a reason. For any other wait, that shows a
// missed timer. NoteHalfway has no effect in production.
func (t *T) NoteHalfway(until clock.Instant) {
	if x, ok := t.rt.Policy().(nudger); ok {
		x.NoteHalfway(t, until)
	}
}

// nudged reports whether the simulator has woken t to find out whether t sleeps on work. It is false in production.
func nudged(p Policy, t *T) bool {
	x, ok := p.(nudger)
	return ok && x.Nudged(t)
}
