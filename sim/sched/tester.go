package sched

import (
	"time"

	"seedlog/sim/trace"
)

// Hooks let a scenario implement the methods of task.Tester, the interface through which node code calls the
// simulator. Each hook may be nil.
type Hooks struct {
	// Knob chooses a value in the range [least, usual] for the named internal constant. If Knob is nil, every
	// constant has its usual value.
	Knob func(name string, least, usual int64) int64
	// Cores returns the number of cores by which a machine's processes size their work. If Cores is nil, each has two.
	Cores func(machine string) int
	// Buggify decides whether the node takes the named rare code path. If Buggify is nil, it never does.
	Buggify func(name string) bool
	// Violated receives a failed assertion. The default is to fail the run.
	Violated func(machine, invariant, text string)
	// Report receives the values that nodes pass to task.Tester's Report method for the checkers.
	Report func(machine string, fact any)
	// Stall is called when a task that holds no lock is about to take one. It returns how long to delay the task.
	// The argument "class" is the name with which the lock was initialized.
	Stall func(machine, class string) time.Duration
	// NewWaits is called from a callback when the machine has waits for [Runtime.NudgeNewWaits] to check.
	NewWaits func(machine string)
}

// Hooks returns the scheduler's hooks, for the caller to set.
func (s *Scheduler) Hooks() *Hooks { return &s.hooks }

// Knob implements task.Tester.
func (rt *Runtime) Knob(name string, least, usual int64) int64 {
	if knob := rt.s.hooks.Knob; knob != nil && least < usual {
		return knob(name, least, usual)
	}
	return usual
}

// Cores implements task.Parallel. The scheduler still runs one task at a time.
func (rt *Runtime) Cores() int {
	if cores := rt.s.hooks.Cores; cores != nil {
		return cores(rt.machine)
	}
	return 2
}

// Buggify implements task.Tester.
func (rt *Runtime) Buggify(name string) bool {
	return rt.s.hooks.Buggify != nil && !rt.inert() && rt.s.hooks.Buggify(name)
}

// Violated implements task.Tester.
func (rt *Runtime) Violated(invariant, text string) {
	switch {
	case rt.inert():
	case rt.s.hooks.Violated != nil:
		rt.s.hooks.Violated(rt.machine, invariant, text)
	default:
		rt.s.Fail(Invariant, "%s: %s", invariant, text)
	}
}

// Report implements task.Tester.
func (rt *Runtime) Report(fact any) {
	if report := rt.s.hooks.Report; report != nil && !rt.inert() {
		report(rt.machine, fact)
	}
}

// Audit implements task.Tester.
func (rt *Runtime) Audit(check func()) { rt.audits = append(rt.audits, check) }

// AuditIfIdle runs the checks registered with Audit, if every task of the process is parked. The caller must
// ensure that no task is waiting for the disk, because such a task is parked in the middle of its work.
func (rt *Runtime) AuditIfIdle() (idle bool) {
	if !rt.idle() {
		return false
	}
	for _, check := range rt.audits {
		check()
	}
	return true
}

// Account is a resource that a process must give back; see task.Account.
type Account struct {
	Name string
	Read func() (held, needed int64)
}

// Account implements task.Account.
func (rt *Runtime) Account(name string, read func() (held, needed int64)) {
	rt.accounts = append(rt.accounts, Account{name, read})
}

// Accounts returns the process's accounts, in the order of their registration.
func (rt *Runtime) Accounts() []Account { return rt.accounts }

// idle reports whether every task of the process is parked.
func (rt *Runtime) idle() bool {
	for p := rt.first; p != nil; p = p.next {
		if p.state != parked {
			return false
		}
	}
	return true
}

// stall stops the running task for as long as the Stall hook says.
func (s *Scheduler) stall(class string) {
	p := s.cur
	if p == nil || len(p.locks) > 0 {
		return
	}
	if d := s.hooks.Stall(p.rt.machine, class); d > 0 {
		p.state = held
		s.log.Add(trace.Hold, p.id, uint64(d), 0)
		s.heap.push(s.now.Add(d), &p.ev)
		p.yield()
	}
}
