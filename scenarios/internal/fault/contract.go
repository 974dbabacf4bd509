package fault

import (
	"math/rand/v2"
	"slices"
	"time"

	"seedlog/scenarios/internal/harness"
)

// contractFaults names the entries of catalog() under which the guarantees of docs/durability.md must hold.
var contractFaults = []string{
	"kill", "power-loss", "kill-in-recovery", "clean-restart", "pause", "disk-full", "read-only", "partition", "clog", "reset", "half-open",
	"triggered", "message-delay", "slow-files", "stalled-log", "leader-flips", "absent-leader", "lagging-node", "broker-partition",
	"isolated-broker", "unreachable-broker", "bridge", "hung-disk", "false-suspicion", "broker-clog", "controller-kill", "controller-pause",
	"kill-several", "rolling-restart", "txn-coordinator-failover", "stale-dns",
}

// NewContractPlan picks random faults and operator mistakes for a run that is checked through its clients (see
// [harness.BlackBox]). If favorites is not nil, the plan has up to two of the faults named there, and at most
// one other fault.
func NewContractPlan(r *harness.Run, rng *rand.Rand, favorites []string) *Plan {
	p := &Plan{Run: r}
	kinds, retries := kindsNamed(contractFaults...), retryFaults()
	if all := slices.Concat(kinds, retries, mistakes()); favorites != nil {
		p.enable(rng, rng.IntN(2), all)
		p.enable(rng, 1+rng.IntN(2), slices.DeleteFunc(all, func(k kind) bool { return !slices.Contains(favorites, k.name) }))
		return p
	}
	p.enable(rng, rng.IntN(4), kinds)
	p.enable(rng, rng.IntN(3), slices.DeleteFunc(kinds, func(k kind) bool { return !k.often }))
	p.enable(rng, rng.IntN(4), mistakes())
	p.enable(rng, 1+rng.IntN(2), retries)
	return p
}

// enable adds n random faults of the given kinds to the plan, except those that do not apply to the run.
func (p *Plan) enable(rng *rand.Rand, n int, kinds []kind) {
	r := p.Run
	for _, i := range rng.Perm(len(kinds))[:n] {
		if k := kinds[i]; k.fault.Applies(r) && !p.Has(k.name) {
			mean := harness.LogUniform(rng, 500*time.Millisecond, 4*time.Second)
			p.classes = append(p.classes, &class{kind: k, mean: mean, rng: r.Rand("fault/" + k.name)})
			r.EnableFault(k.name)
		}
	}
}

func kindsNamed(names ...string) []kind {
	return slices.DeleteFunc(catalog(), func(k kind) bool { return !slices.Contains(names, k.name) })
}

// retryFaults returns the faults that make clients and nodes repeat requests.
func retryFaults() []kind {
	return []kind{
		{name: "lost-acknowledgements", fault: when{anyRun, (*Plan).loseAcknowledgements}},
		{name: "late-requests", fault: when{anyRun, (*Plan).delayRequests}},
		{name: "elect-all", fault: when{anyRun, (*Plan).electAll}},
	}
}
