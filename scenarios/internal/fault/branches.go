package fault

import (
	"cmp"
	"fmt"

	"seedlog/scenarios/internal/harness"
	"seedlog/sim/sched"
)

// InjectAtBranches schedules a fault soon after most of the run's branch points. At a branch point, a replayed
// run switches to new random choices (see [harness.Branch]). These points are placed where a node did
// something rare, which is a good moment for a fault. Call InjectAtBranches when the fault phase starts.
func (p *Plan) InjectAtBranches() {
	r := p.Run
	for i, b := range r.Branches() {
		name, rng := fmt.Sprintf("branch#%d", i+1), sched.Stream(b.Salt, "branch")
		way := rng.IntN(4)
		if way == 0 {
			continue
		}
		p.After(b.At+1+soon(rng), func() {
			if !r.Gate(harness.FaultPart, name).Pass() {
				return
			}
			r.NoteFault("", "inject %s", name)
			if way > 1 || len(p.classes) == 0 {
				node := cmp.Or(r.ServerNamed(b.Node), p.PickServer(rng))
				r.CountFault("branch", p.strike(p.involved(signal{machine: node.Name}, rng), rng))
				return
			}
			c := p.classes[rng.IntN(len(p.classes))]
			if fired, effective := c.fault.Inject(p, rng); fired {
				r.CountFault(c.name, effective)
			}
		})
	}
}
