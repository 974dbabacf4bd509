package harness

import (
	"time"

	"seedlog/sim/simnet"
)

// noisySetupFor is how long a run's setup is exposed to the network faults that the seed chose.
const noisySetupFor = time.Minute

// setupNetwork keeps a lossy network from failing a run's setup, whose requests must succeed. A network can
// lose so much that brokers are fenced faster than the quorum can replicate the fencing records.
type setupNetwork struct {
	noisy bool
	// drawn saves the network configuration that the seed chose, while the fault-free simnet.Calm replaces it.
	drawn *simnet.Config
}

// BeginSetup marks the start of the run's setup. If the setup takes longer than noisySetupFor, the network's
// faults are turned off until the fault phase begins.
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
