package harness

import (
	"time"

	"seedlog/sim/simnet"
)

// noisySetupFor is how long a setup runs on the network that the seed drew.
const noisySetupFor = time.Minute

// setupNetwork keeps a lossy network from failing the setup, whose requests must succeed. A network
// can lose so much that brokers are fenced faster than the quorum replicates those records.
type setupNetwork struct {
	noisy bool
	// drawn holds the seed's network configuration while a calm one replaces it.
	drawn *simnet.Config
}

// BeginSetup makes the network calm from noisySetupFor on, until the safety phase begins.
func (r *Run) BeginSetup() { r.setup.noisy = true }

func (r *Run) calmSlowSetup() {
	if !r.setup.noisy || time.Duration(r.World.Now()) < noisySetupFor {
		return
	}
	drawn := r.World.Net.Config()
	r.setup = setupNetwork{drawn: &drawn}
	r.World.Net.SetConfig(simnet.Calm())
	r.World.Probe("slow-setup-calmed")
}

func (r *Run) endSetup() {
	if r.setup.drawn != nil {
		r.World.Net.SetConfig(*r.setup.drawn)
	}
	r.setup = setupNetwork{}
}
