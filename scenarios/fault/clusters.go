package fault

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
	"seedlog/scenarios/harness"
	"seedlog/sim/simnet"
)

// NewLinkedPlan is like NewContractPlan, for one of two clusters. It picks fewer faults, and adds some on the links
// from r to the other cluster. It picks operator mistakes only if withMistakes is set.
func NewLinkedPlan(r, other *harness.Run, rng *rand.Rand, withMistakes bool) *Plan {
	p := &Plan{Run: r}
	p.enable(rng, rng.IntN(3), kindsNamed(contractFaults...))
	p.enable(rng, rng.IntN(2), slices.Concat(retryFaults(), kindsNamed("triggered", "leader-flips")))
	p.enable(rng, rng.IntN(3), kindsNamed("store-errors", "store-outage", "store-errors-at-start"))
	p.enable(rng, rng.IntN(3)/2, []kind{{name: "cluster-links", fault: clusterLinks{other}}})
	p.enable(rng, rng.IntN(3)/2, []kind{{name: "coordinator-leaves-copy", fault: when{anyRun, (*Plan).moveCopyingCoordinator}}})
	if withMistakes && rng.IntN(3) == 0 {
		r.BlackBox.ExpectMistakes()
		p.enable(rng, 1, mistakes())
	}
	return p
}

// clusterLinks disconnects, clogs or resets some or all of the links to another cluster.
type clusterLinks struct{ other *harness.Run }

func (clusterLinks) Applies(*harness.Run) bool { return true }

func (f clusterLinks) Inject(p *Plan, rng *rand.Rand) (fired, effective bool) {
	net := p.Run.World.Net
	d := harness.LogUniform(rng, 50*time.Millisecond, 6*time.Second)
	refuse := func(from, to string) {
		net.RefuseFor(from, to, d)
		net.ResetAll(from, to)
	}
	disturb := []func(from, to string){net.Partition, net.Clog, refuse}[rng.IntN(3)]
	all := rng.IntN(3) == 0
	for _, from := range p.Run.Servers {
		for _, to := range f.other.Servers {
			if all || rng.IntN(3) == 0 {
				fired = true
				effective = effective || (from.Up() && to.Up())
				disturb(from.Name, to.Name)
				p.After(d, func() { net.Heal(from.Name, to.Name) })
			}
		}
	}
	return fired, effective
}

// moveCopyingCoordinator waits until a broker asks the other cluster for group offsets. It delays the responses, and moves
// that broker's group coordinators away meanwhile.
func (p *Plan) moveCopyingCoordinator(rng *rand.Rand) (fired, effective bool) {
	var s *harness.Server
	asks := func(x signal) bool {
		i := slices.IndexFunc(p.Run.Servers, func(o *harness.Server) bool { return o.Name == x.machine })
		if i < 0 || x.source != fromNetwork || x.message != (messageKind{key: kmsg.OffsetFetch}) {
			return false
		}
		s = p.Run.Servers[i]
		return true
	}
	move := func() {
		moved := false
		for _, m := range movableLeaderships(p.Run, s) {
			if m.Topic == meta.OffsetsTopic {
				p.elect(m, m.ISR[(slices.Index(m.ISR, s.ID)+1)%len(m.ISR)])
				moved = true
			}
		}
		p.Run.CountFault("coordinator-leaves-copy", moved)
	}

	p.on(asks, func(signal) {
		d := harness.LogUniform(rng, 20*time.Millisecond, 300*time.Millisecond)
		p.disturb(messageKind{key: kmsg.OffsetFetch, response: true}, "", s.Name, simnet.Fate{Delay: d}, d)
		p.After(0, move)
	})
	return false, false
}
