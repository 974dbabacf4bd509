package random

import (
	"math/rand/v2"
	"time"

	"seedlog/checker"
	"seedlog/clock"
	"seedlog/node/quorum"
	"seedlog/scenarios/harness"
	"seedlog/sim/simdisk"
)

const (
	// auditEvery is the mean simulated time between two routine audits, in which a node checks its own in-memory state.
	auditEvery = 150 * time.Millisecond
	// auditsPerNudge says how many audits there are for each search for lost wake-ups, which runs every task of the node.
	auditsPerNudge = 3

	// An audit that follows a change of the metadata looks for an idle moment after firstLook, and then at doubling intervals up to lastLook.
	firstLook = 50 * time.Microsecond
	lastLook  = 50 * time.Millisecond
)

// auditor checks idle nodes, during the faults and after them. It does so at random times, and after each change of a node's metadata,
// because the next change often repairs what the last has left wrong.
type auditor struct {
	r     *harness.Run
	rng   *rand.Rand
	nodes map[*harness.Server]*audited
}

// audited is what the auditor knows about a node.
type audited struct {
	refused   simdisk.Counter // the calls that failed for lack of a file descriptor
	busyUntil clock.Instant
	// changes counts the changes of its metadata.
	changes int
}

func scheduleAudits(r *harness.Run) {
	a := &auditor{r: r, rng: r.World.Sched.Timed("audits"), nodes: map[*harness.Server]*audited{}}
	r.World.Sched.Hooks().NewWaits = func(machine string) {
		for _, s := range r.AllServers() {
			if s.Name == machine && a.checkable(s) {
				checkWaits(r, s, s.NudgeNewWaits)
			}
		}
	}
	r.OnFact(func(s *harness.Server, fact any) {
		if f, ok := fact.(quorum.Publishing); ok && f.Done {
			a.of(s).changes++
			a.auditWhenIdle(s, a.of(s).changes, firstLook)
		}
	})
	a.auditAll()
}

func (a *auditor) of(s *harness.Server) *audited {
	if a.nodes[s] == nil {
		a.nodes[s] = new(audited)
	}
	return a.nodes[s]
}

// checkable reports false for a while after the node has run out of file descriptors. The checks need an idle node, and a task that sleeps
// until it gets a descriptor looks idle but is in the middle of a disk call.
func (a *auditor) checkable(s *harness.Server) bool {
	node := a.of(s)
	if n := s.Disk.Count(simdisk.TooManyFiles); n != node.refused {
		node.refused = n
		node.busyUntil = a.r.World.Now().Add(time.Second)
	}
	return !s.Offline && a.r.World.Now() > node.busyUntil
}

// audit checks a node, and reports false if it was not idle.
func (a *auditor) audit(s *harness.Server) bool {
	if !a.checkable(s) || !s.Audit() {
		return false
	}
	if a.rng.IntN(auditsPerNudge) == 0 {
		checkWaits(a.r, s, s.Nudge)
	}
	return true
}

func (a *auditor) auditAll() {
	for _, s := range a.r.AllServers() {
		a.audit(s)
	}
	a.r.World.Sched.At(a.r.World.Now().Add(time.Duration(a.rng.Int64N(int64(2*auditEvery)))), a.auditAll)
}

// auditWhenIdle audits a node once after the change with the given number. A later change takes its place.
func (a *auditor) auditWhenIdle(s *harness.Server, change int, after time.Duration) {
	a.r.World.Sched.At(a.r.World.Now().Add(after), func() {
		if a.of(s).changes == change && !a.audit(s) && after < lastLook {
			a.auditWhenIdle(s, change, 2*after)
		}
	})
}

// checkWaits fails the run if nudge finds that a task of s sleeps on work that it could do.
func checkWaits(r *harness.Run, s *harness.Server, nudge func() (tasks int, err error)) {
	tasks, err := nudge()
	r.Count(checker.SleepingTasks, tasks)
	if err != nil && !r.Found {
		r.Failf(checker.TimelyResponses, s.Name, "%v", err)
		r.Found = true
	}
}
