// Package sched runs tasks (see package task) as coroutines, in an order that a random seed determines.
//
// Many bugs of a broker need a rare order of events, which goroutines and real clocks neither seek nor repeat. A
// [Scheduler] therefore provides the clock and the processor of one simulated world. Its tasks are iter.Pull
// coroutines that run one at a time. A step runs one task until it waits, yields or ends, and is atomic.
//
// The seed decides which runnable task is next and how long a step takes. It also decides which tasks are held back,
// woken spuriously, or made to yield before a lock:
//
//	         Start                       pick
//	task --------------> runnable ------------------> running --> ended
//	                      ^   ^  ^                     |  |
//	          held back   |   |  +--- yields ----------+  | Park
//	          for a while |   |       before a Mutex      v
//	                     held +<------ wake, deadline -- parked
//
// # The loop
//
// An event is a task's deadline, the end of a hold, or a [Callback]. [Scheduler.Run] repeats the first of these that
// is possible:
//
//  1. Fire the earliest event that is due. Events come first, so that busy tasks cannot postpone them.
//  2. Pick a runnable task, advance the time a little, and run one step.
//  3. Jump to the time of the next event. Waiting therefore costs no real time.
//
// For example, with the runnable tasks A and B, and steps of one microsecond:
//
//	time      the loop                                              events afterwards
//	0.001 ms  picks B, which parks until 10 ms                      10 ms: B's deadline
//	0.002 ms  picks A, which sends B a message and ends             3 ms: the delivery; 10 ms: B's deadline
//	3.000 ms  jumps, and fires the delivery, which wakes B          none
//	3.001 ms  picks B, whose Park returns Woken
//
// # Why a seed replays
//
// The invariant is that a run depends only on the code, the seed and the run's options. Each choice that real
// hardware would make is taken from those:
//
//   - Go's scheduler has no choice, because only one coroutine can run, and the caller of Run waits.
//   - Time is a counter that only the loop advances. Every machine's clocks are computed from it.
//   - Events of the same instant fire in the order in which they were scheduled.
//   - Each random stream is seeded from the run's seed and the stream's name.
//   - The scheduler never ranges over a map, and uses no floating point, which may differ between machines.
//
// The simulated code must keep the same rules, which docs/internals/simulation.md lists. Picks, callbacks and the
// simulated code's draws enter the hash of the trace (package trace), so two runs that differ are noticed.
//
// There is no common random stream, because removing one fault from a failing run would then shift all later draws,
// and the failure would vanish. Each kind of task on each machine has its own stream, as has each link, disk and
// client. [Scheduler.Timed] streams are also reseeded every [Window], so that one draw more or less changes only the
// rest of that window.
//
// # Processes and failures
//
// Each incarnation (one run of a machine's process, from boot to exit) has a [Runtime], with its own clock,
// random streams and lock policy. [Runtime.Kill] resumes each of its tasks once more and unwinds it with a
// private panic. From then on, the task's wakes, spawns, panics and unlocks have no effect.
//
// A run fails on a panic, a Goexit, a deadlock or a livelock. It also fails if a task locks a held task.Mutex,
// parks or ends while holding one, or if two lock classes are taken in both orders. The failure names the
// tasks involved.
//
// There is no global state: many schedulers may run in one process, each used by one goroutine at a time.
// [Scheduler.Close] leaves no goroutine behind.
//
// # Files
//
// sched.go has the loop, heap.go the events, policy.go the picks and holds, and proc.go the coroutines. runtime.go and
// locks.go are what tasks call. stream.go and window.go derive the random streams. nudge.go finds lost wake-ups.
package sched
