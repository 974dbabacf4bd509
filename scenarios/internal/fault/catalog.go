package fault

import (
	"math/rand/v2"
	"slices"

	"seedlog/scenarios/internal/harness"
)

// Fault is one way to disturb a random run. A seed enables about a third of the faults that
// apply, and injects each of them repeatedly.
type Fault interface {
	// Applies reports whether the fault makes sense in the run. The nodes have booted.
	Applies(r *harness.Run) bool
	// Inject causes the fault once. It must not wait: [Plan.After] schedules later steps. It
	// reports whether the fault happened, and whether a node or client could have noticed.
	Inject(p *plan, rng *rand.Rand) (fired, effective bool)
}

// kind is a line of the catalogue.
type kind struct {
	name  string
	fault Fault
	// always enables the fault in every run that it applies to.
	always bool
}

// catalog returns new instances of all faults.
func catalog() []kind {
	return []kind{
		{name: "kill", fault: when{anyRun, (*plan).kill}},
		{name: "power-loss", fault: when{anyRun, (*plan).powerLoss}},
		{name: "kill-in-recovery", fault: when{anyRun, (*plan).killInRecovery}},
		{name: "clean-restart", fault: when{anyRun, (*plan).cleanRestart}},
		{name: "pause", fault: when{anyRun, (*plan).pause}},
		{name: "clock-jump", fault: when{anyRun, (*plan).clockJump}},
		{name: "disk-full", fault: when{anyRun, (*plan).diskFull}},
		{name: "read-only", fault: when{anyRun, (*plan).readOnly}},
		{name: "partition", fault: when{anyRun, (*plan).partition}},
		{name: "clog", fault: when{anyRun, (*plan).clog}},
		{name: "reset", fault: when{anyRun, (*plan).reset}},
		{name: "half-open", fault: when{anyRun, (*plan).halfOpen}},
		{name: "stalled-reader", fault: when{anyRun, (*plan).stallReader}},
		{name: "broker-partition", fault: when{severalNodes, (*plan).cut}},
		{name: "isolated-broker", fault: when{severalNodes, (*plan).isolate}},
		{name: "broker-clog", fault: when{severalNodes, (*plan).clogBrokers}},
		{name: "controller-kill", fault: when{severalNodes, (*plan).killController}},
		{name: "controller-pause", fault: when{severalNodes, (*plan).pauseController}},
		{name: "kill-several", fault: when{severalNodes, (*plan).killSeveral}},
		{name: "power-loss-of-several", fault: when{severalNodes, (*plan).powerLossOfSeveral}},
		{name: "rolling-restart", fault: when{severalNodes, (*plan).roll}},
		{name: "wiped-disk", fault: when{replaceableDisk, (*plan).wipe}},
		{name: "newer-build", fault: when{mixedBuilds, (*plan).upgrade}, always: true},
		{name: "older-build", fault: when{mixedBuilds, (*plan).downgrade}, always: true},
	}
}

// when makes a Fault of two functions.
type when struct {
	applies func(*harness.Run) bool
	inject  func(*plan, *rand.Rand) (fired, effective bool)
}

func (w when) Applies(r *harness.Run) bool { return w.applies(r) }

func (w when) Inject(p *plan, rng *rand.Rand) (fired, effective bool) { return w.inject(p, rng) }

func anyRun(*harness.Run) bool { return true }

func severalNodes(r *harness.Run) bool { return len(r.Servers) > 1 }

func mixedBuilds(r *harness.Run) bool { return severalNodes(r) && r.Cluster.Mixed }

func replaceableDisk(r *harness.Run) bool {
	return severalNodes(r) && slices.ContainsFunc(r.Servers, func(s *harness.Server) bool { return mayWipe(r, s) })
}
