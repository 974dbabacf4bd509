package random

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"time"

	"seedlog/clock"
	"seedlog/scenarios/internal/harness"
	"seedlog/sim/simdisk"
)

// auditEvery is the mean simulated time between two audits, in which a node checks its own in-memory state.
const auditEvery = 150 * time.Millisecond

// instrument enables the test hooks in the nodes' code: knobs, which vary internal limits; buggify points,
// which inject faults; and periodic audits. Each knob and point has its own random stream, so adding one does
// not change the others.
func instrument(r *harness.Run) {
	hooks := r.World.Sched.Hooks()
	knobs := make(map[string]int64)
	hooks.Knob = func(name string, least, usual int64) int64 {
		if knobs[name] == 0 {
			knobs[name] = usual
			if rng := r.Rand("knob/" + name); rng.IntN(3) == 0 && r.Gate(harness.TimingPart, "knob:"+name).Pass() {
				knobs[name] = harness.LogUniform(rng, least, min(usual, 32*least))
				r.Description += fmt.Sprintf("; %s=%d", name, knobs[name])
			}
		}
		return knobs[name]
	}
	points := make(map[string]*rand.Rand) // the random stream of each buggify point; nil if the point is disabled in this run
	hooks.Buggify = func(name string) bool {
		rng, drawn := points[name]
		odds := r.BuggifyOdds[name]
		if !drawn {
			if r.Rand("buggify/"+name).IntN(4) == 0 || odds > 0 {
				rng = r.World.Sched.Timed("buggify calls/" + name)
			}
			points[name] = rng
		}
		if rng == nil || r.Stopping || rng.IntN(cmp.Or(odds, 8)) > 0 || !r.Gate(harness.FaultPart, "buggify:"+name).Pass() {
			return false
		}
		r.NoteFault("", "buggify %s", name)
		r.CountFault("buggify:"+name, true)
		return true
	}
	scheduleAudits(r)
}

func scheduleAudits(r *harness.Run) {
	rng := r.World.Sched.Timed("audits")
	refused, busyUntil := map[*harness.Server]simdisk.Counter{}, map[*harness.Server]clock.Instant{}
	var audit func()
	audit = func() {
		for _, s := range r.AllServers() {
			// Delay the audit after the node has run out of file descriptors. An audit needs an idle node, and a task that
			// sleeps until it gets a descriptor looks idle but is in the middle of a disk call.
			if n := s.Disk.Count(simdisk.TooManyFiles); n != refused[s] {
				refused[s], busyUntil[s] = n, r.World.Now().Add(time.Second)
			}
			if !s.Offline && r.World.Now() > busyUntil[s] {
				s.Audit()
			}
		}
		r.World.Sched.At(r.World.Now().Add(time.Duration(rng.Int64N(int64(2*auditEvery)))), audit)
	}
	audit()
}
