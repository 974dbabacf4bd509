package random

import (
	"time"

	"seedlog/scenarios/internal/harness"
)

// profile is a scenario of short runs that exercise one subsystem.
type profile struct {
	name, subject string
	// nodes lists the cluster sizes from which a run picks one at random. Size 1 means a single broker.
	nodes []int
	harness.Profile
}

// Profiles returns a scenario for each profile.
func Profiles() (all []harness.Scenario) {
	for _, p := range profiles {
		all = append(all, harness.Scenario{Name: p.name, Doc: "short random runs of " + p.subject, Run: p.run})
	}
	return all
}

func (p profile) run(r *harness.Run) {
	r.Profile = &p.Profile
	boundNoise(r)
	rng := r.Rand(p.name)
	if nodes := p.nodes[rng.IntN(len(p.nodes))]; nodes > 1 {
		sh := drawShape(rng)
		if sh.Nodes = nodes; nodes < sh.Voters {
			sh.Voters = 3
		}
		if p.Adds(rng, harness.VoterChanges) {
			sh.Dynamic, sh.Voting = true, harness.ChangingVoters
		}
		drawControllers(r, &sh, 5)
		drawBuilds(r, &sh)
		exploreCluster(r, rng, sh)
	} else {
		exploreSingle(r, rng)
	}
}

// boundNoise shortens the random delays of the scheduler and the network, which could take up all of a short
// run. Such a run gets its long delays from injected faults instead.
func boundNoise(r *harness.Run) {
	sc, nc := r.World.Sched.Config(), r.World.Net.Config()
	sc.HoldMaxNs = min(sc.HoldMaxNs, int64(sc.HoldEvery)*int64(200*time.Microsecond))
	nc.LatencyMaxNs = min(nc.LatencyMaxNs, int64(3*time.Millisecond))
	nc.TailMaxNs = min(nc.TailMaxNs, int64(nc.TailEvery)*int64(time.Millisecond))
	nc.LossEvery, nc.ResetEvery = 8*nc.LossEvery, 4*nc.ResetEvery
	r.World.Sched.SetConfig(sc)
	r.World.Net.SetConfig(nc)
	r.Description = sc.String() + "; " + nc.String()
}
