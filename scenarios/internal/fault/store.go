package fault

import (
	"math/rand/v2"
	"time"

	"seedlog/scenarios/internal/harness"
	"seedlog/sim/simstore"
)

func tieredRun(r *harness.Run) bool { return r.Tiers != nil }

// disturbStore makes some of the requests to the object store go wrong in up to three ways.
func (p *Plan) disturbStore(rng *rand.Rand) (fired, effective bool) {
	faults := simstore.Faults()
	for range 1 + rng.IntN(3) {
		f, oneIn := faults[rng.IntN(len(faults))], int(harness.LogUniform[int64](rng, 1, 16))
		if f == simstore.Hang || f == simstore.LateWrite || f == simstore.LostResponse {
			oneIn *= 3 // each may hold a partition up for ten seconds
		}
		p.setStoreFault(rng, f, oneIn)
	}
	return true, true
}

// storeOutage makes all requests fail.
func (p *Plan) storeOutage(rng *rand.Rand) (fired, effective bool) {
	kinds := []simstore.Fault{simstore.Outage, simstore.Outage, simstore.Throttle, simstore.ExpiredCredentials, simstore.Hang}
	p.setStoreFault(rng, kinds[rng.IntN(len(kinds))], 1)
	return true, true
}

// setStoreFault switches a fault on for a while, for one node or for all.
func (p *Plan) setStoreFault(rng *rand.Rand, f simstore.Fault, oneIn int) {
	machine, store := simstore.All, p.Run.World.Store
	if rng.IntN(2) == 0 {
		machine = p.PickServer(rng).Name
	}
	length := harness.LogUniform(rng, 100*time.Millisecond, 5*time.Second)
	p.Run.NoteFault(machine, "the object store has the fault %v in one of %d requests for %v", f, oneIn, length)
	store.SetFault(machine, f, oneIn)
	p.After(length, func() { store.SetFault(machine, f, 0) })
}
