package fault

import (
	"math/rand/v2"
	"slices"
	"time"

	"seedlog/scenarios/harness"
	"seedlog/sim/simdisk"
)

// contractFaults names the entries of catalog() under which the guarantees of docs/durability.md must hold.
var contractFaults = []string{
	"kill", "power-loss", "kill-in-recovery", "clean-restart", "pause", "disk-full", "read-only", "partition", "clog", "reset", "half-open",
	"triggered", "message-delay", "slow-files", "stalled-log", "leader-flips", "absent-leader", "lagging-node", "broker-partition",
	"isolated-broker", "unreachable-broker", "bridge", "hung-disk", "false-suspicion", "broker-clog", "controller-kill", "controller-pause",
	"kill-several", "rolling-restart", "txn-coordinator-failover", "stale-dns", roundTripName,
}

// NewContractPlan picks random faults for a run that is checked through its clients (see [harness.BlackBox]). If favorites
// names some of those faults, the plan has up to two of them, and at most one other fault.
func NewContractPlan(r *harness.Run, rng *rand.Rand, favorites []string) *Plan {
	p := &Plan{Run: r}
	kinds := kindsNamed(contractFaults...)
	retries := retryFaults()
	p.enable(rng, rng.IntN(3)/2, deploymentFaults())
	p.enable(rng, rng.IntN(3), kindsNamed("store-errors", "store-outage", "store-errors-at-start", unreadableDirName))
	all := slices.Concat(kinds, retries)
	if favored := withNames(all, favorites); len(favored) > 0 {
		p.enable(rng, rng.IntN(2), all)
		p.enable(rng, min(1+rng.IntN(2), len(favored)), favored)
		return p
	}
	p.enable(rng, rng.IntN(4), kinds)
	p.enable(rng, rng.IntN(3), slices.DeleteFunc(kinds, func(k kind) bool { return !k.often }))
	p.enable(rng, 1+rng.IntN(2), retries)
	return p
}

// NewMistakesPlan picks operator mistakes, and some faults of [NewContractPlan]. If favorites names mistakes, the plan has up to
// two of those, and few other faults, so that a node often recovers and can suffer the next mistake.
func NewMistakesPlan(r *harness.Run, rng *rand.Rand, favorites []string) *Plan {
	favored := withNames(mistakes(), favorites)
	if len(favored) == 0 {
		p := NewContractPlan(r, rng, favorites)
		p.enable(rng, 1+rng.IntN(3), mistakes())
		return p
	}

	p := &Plan{Run: r}
	p.enable(rng, rng.IntN(3)/2, deploymentFaults())
	p.enable(rng, rng.IntN(3), kindsNamed("store-errors", "store-outage", "store-errors-at-start", unreadableDirName))
	p.enable(rng, rng.IntN(2), slices.Concat(kindsNamed(contractFaults...), retryFaults(), mistakes()))
	p.enable(rng, min(1+rng.IntN(2), len(favored)), favored)
	if others := kindsNamed(favorites...); len(others) > 0 {
		p.enable(rng, rng.IntN(2), others)
	}
	return p
}

// Planner is [NewContractPlan] or [NewMistakesPlan].
type Planner func(r *harness.Run, rng *rand.Rand, favorites []string) *Plan

// NewDefaultsPlan picks the faults for a run without settings. Each plan can destroy what one node has not synced or replicated.
// A single node has no other copy, so it keeps its files.
func NewDefaultsPlan(r *harness.Run, rng *rand.Rand, forCluster Planner) *Plan {
	p := &Plan{Run: r}
	if len(r.Servers) > 1 {
		p = forCluster(r, rng, []string{"empty-volume", "power-loss", "kill-several"})
	} else {
		p.enable(rng, rng.IntN(4), kindsNamed("kill", "kill-in-recovery", "clean-restart", "pause", "disk-full", "reset", "message-delay", "slow-files"))
		p.enable(rng, rng.IntN(3), retryFaults())
	}
	p.enable(rng, 1, kindsNamed("power-loss"))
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

func kindsNamed(names ...string) []kind { return withNames(catalog(), names) }

// withNames returns those of the kinds that have one of the names.
func withNames(kinds []kind, names []string) []kind {
	return slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool { return !slices.Contains(names, k.name) })
}

// retryFaults returns the faults that make clients and nodes repeat requests.
func retryFaults() []kind {
	return []kind{
		{name: "lost-acknowledgements", fault: when{anyRun, (*Plan).loseAcknowledgements}},
		{name: "late-requests", fault: when{anyRun, (*Plan).delayRequests}},
		{name: "elect-all", fault: when{anyRun, (*Plan).electAll}},
	}
}

// deploymentFaults returns the faults of the machines' clocks, addresses and disks, and rolling restarts.
func deploymentFaults() []kind {
	return append(kindsNamed("swapped-addresses", "stale-dns", "rolling-restart"),
		kind{name: "clock-jump", fault: boundedJumps{}}, kind{name: "slow-disk", fault: when{anyRun, (*Plan).slowDisk}})
}

// maxClockError is how far from the true time the contract lets a node's clock be.
const maxClockError = 5 * time.Minute

// boundedJumps makes clocks jump within maxClockError. It holds each clock's error in milliseconds.
type boundedJumps map[*harness.Server]int64

func (boundedJumps) Applies(*harness.Run) bool { return true }

func (errs boundedJumps) Inject(p *Plan, rng *rand.Rand) (fired, effective bool) {
	s := p.PickServer(rng)
	ms := harness.LogUniform(rng, 100*time.Millisecond, maxClockError).Milliseconds() * (1 - 2*rng.Int64N(2))
	s.Jump(ms - errs[s])
	errs[s] = ms
	return true, s.Up()
}

// slowDisk makes many or all calls on one disk slow for a while.
func (p *Plan) slowDisk(rng *rand.Rand) (fired, effective bool) {
	s := p.PickServer(rng)
	s.Disk.SetRate(simdisk.Slow, harness.LogUniform[int64](rng, 1, 8), nil)
	p.After(harness.LogUniform(rng, time.Second, 10*time.Second), func() { s.Disk.SetRate(simdisk.Slow, 0, nil) })
	return true, s.Up()
}
