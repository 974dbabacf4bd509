// Package sched runs tasks (see package task) as coroutines, in an order that a random seed determines.
//
// A [Scheduler] provides the clock and the processor of one simulated world. Its tasks are iter.Pull
// coroutines that run one at a time, so all code between two waits is atomic. The seed decides which runnable
// task is next and how long a step takes. It also decides which tasks are held back, woken spuriously, or made
// to yield before a lock:
//
//	         Start                       pick
//	task --------------> runnable ------------------> running --> ended
//	                      ^   ^  ^                     |  |
//	          held back   |   |  +--- yields ----------+  | Park
//	          for a while |   |       before a Mutex      v
//	                     held +<------ wake, deadline -- parked
//
// Simulated time advances a little with each step, and jumps to the next event when no task is runnable.
//
// Each incarnation (one run of a machine's process, from boot to exit) has a [Runtime], with its own clock,
// random streams and lock policy. [Runtime.Kill] resumes each of its tasks once more and unwinds it with a
// private panic. From then on, the task's wakes, spawns, panics and unlocks have no effect.
//
// There is no common random stream. Each kind of task on each machine has its own, as has each link, disk and
// client. [Scheduler.Timed] streams are also reseeded every [Window], so that removing a fault from a run does
// not shift all later draws. A [Branch] reseeds every stream at an instant.
//
// A run fails on a panic, a Goexit, a deadlock or a livelock. It also fails if a task locks a held task.Mutex,
// parks or ends while holding one, or if two lock classes are taken in both orders. The failure names the
// tasks involved.
//
// There is no global state: many schedulers may run in one process, each used by one goroutine at a time.
// [Scheduler.Close] leaves no goroutine behind.
package sched
