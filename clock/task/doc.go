// Package task is the contract for tasks, and provides the synchronisation primitives built on it.
//
// A task is a goroutine in production (package clock/live) and a coroutine in the simulator (package
// sim/sched). Every call that may wait takes the task, t *task.T, as its first argument, so the signature
// shows that it waits. [Gate], [Event], [Queue] and [Group] are built from [T.Park], [T.Wake] and [Mutex].
// [T.Yield] is only a hint.
//
// There are two kinds of lock. A [Mutex] guards memory for a few statements and is never held across a call
// that takes a *T. A [Gate] parks its waiters in FIFO order and may be held across such calls, for example to
// order the writes to a log.
//
// This package never starts a goroutine or reads the system clock, and runs the same code in production and in
// simulation.
package task
