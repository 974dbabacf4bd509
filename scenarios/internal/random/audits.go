package random

import (
	"time"

	"seedlog/checker"
	"seedlog/clock"
	"seedlog/node/event"
	"seedlog/scenarios/internal/harness"
	"seedlog/sim"
	"seedlog/sim/simdisk"
)

// auditEvery is the mean simulated time between two audits, in which a node checks its own in-memory state.
const auditEvery = 150 * time.Millisecond

// auditsPerNudge says how many audits there are for each search for lost wake-ups, which runs every task of the node.
const auditsPerNudge = 3

// scheduleAudits checks idle nodes at random times, during the faults and after them.
func scheduleAudits(r *harness.Run) {
	rng := r.World.Sched.Timed("audits")
	refused := map[*harness.Server]simdisk.Counter{}
	busyUntil := map[*harness.Server]clock.Instant{}
	fullDirs := watchFullDirs(r.World)

	var audit func()
	audit = func() {
		for _, s := range r.AllServers() {
			// Delay the audit after the node has run out of file descriptors. An audit needs an idle node, and a task that
			// sleeps until it gets a descriptor looks idle but is in the middle of a disk call.
			if n := s.Disk.Count(simdisk.TooManyFiles); n != refused[s] {
				refused[s] = n
				busyUntil[s] = r.World.Now().Add(time.Second)
			}
			if !s.Offline && r.World.Now() > busyUntil[s] {
				s.Audit()

				// The task of a full directory measures the free space whenever it wakes up, which would look like work.
				if rng.IntN(auditsPerNudge) == 0 && fullDirs[s.Incarnation()] == 0 {
					nudge(r, s)
				}
			}
		}
		r.World.Sched.At(r.World.Now().Add(time.Duration(rng.Int64N(int64(2*auditEvery)))), audit)
	}
	audit()
}

// nudge fails the run if a task of s sleeps on work that it could do.
func nudge(r *harness.Run, s *harness.Server) {
	tasks, err := s.Nudge()
	r.Count(checker.SleepingTasks, tasks)
	if err != nil && !r.Found {
		r.Failf(checker.TimelyResponses, s.Name, "%v", err)
		r.Found = true
	}
}

// watchFullDirs returns a map that always has the number of each process's full log directories.
func watchFullDirs(w *sim.World) map[*sim.Incarnation]int {
	full := map[*sim.Incarnation]int{}
	w.OnEvent(func(m *sim.Machine, e event.Event) {
		switch e.Name() {
		case "dir-full":
			full[m.Incarnation()]++
		case "dir-writable":
			full[m.Incarnation()]--
		}
	})
	return full
}
