package fault

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/cluster"
	"seedlog/clock"
	"seedlog/scenarios/internal/harness"
	"seedlog/sim/simnet"
	"seedlog/sim/simstore"
)

func tieredRun(r *harness.Run) bool { return r.Tiers != nil }

// storeErrors makes some of the requests to the object store go wrong. A run keeps to a few kinds of fault, so
// that each is active for much of it.
type storeErrors struct{ kinds []simstore.Fault }

func (*storeErrors) Applies(r *harness.Run) bool { return tieredRun(r) }

func (x *storeErrors) Inject(p *Plan, rng *rand.Rand) (fired, effective bool) {
	if x.kinds == nil {
		choice := p.Run.Rand("store faults")
		x.kinds = simstore.Faults()
		choice.Shuffle(len(x.kinds), func(i, j int) { x.kinds[i], x.kinds[j] = x.kinds[j], x.kinds[i] })
		x.kinds = x.kinds[:2+choice.IntN(5)]
	}
	for _, f := range x.kinds {
		oneIn := int(harness.LogUniform[int64](rng, 2, 16))
		if f == simstore.Hang || f == simstore.LostResponse {
			oneIn *= 3 // each may hold a partition up for ten seconds
		}
		p.setStoreFault(rng, f, oneIn, harness.LogUniform(rng, 500*time.Millisecond, 10*time.Second))
	}
	return true, true
}

// storeOutage makes all requests fail.
func (p *Plan) storeOutage(rng *rand.Rand) (fired, effective bool) {
	kinds := []simstore.Fault{simstore.Outage, simstore.Outage, simstore.Throttle, simstore.ExpiredCredentials, simstore.Hang}
	p.setStoreFault(rng, kinds[rng.IntN(len(kinds))], 1, harness.LogUniform(rng, 100*time.Millisecond, 5*time.Second))
	return true, true
}

// setStoreFault switches a fault on for a while, for one node or for all.
func (p *Plan) setStoreFault(rng *rand.Rand, f simstore.Fault, oneIn int, length time.Duration) {
	machine, store := simstore.All, p.Run.World.Store
	if rng.IntN(2) == 0 {
		machine = p.PickServer(rng).Name
	}
	p.Run.NoteFault(machine, "the object store has the fault %v in one of %d requests for %v", f, oneIn, length)
	store.SetFault(machine, f, oneIn)
	p.After(length, func() { store.SetFault(machine, f, 0) })
}

// staleSuccessor keeps a follower of a tiered partition behind until the leader has uploaded what it lacks. The
// controller then hears from no other replica, although they go on running, and may elect it uncleanly.
type staleSuccessor struct{ until clock.Instant }

func (*staleSuccessor) Applies(r *harness.Run) bool { return tieredRun(r) && severalNodes(r) }

func (f *staleSuccessor) Inject(p *Plan, rng *rand.Rand) (fired, effective bool) {
	r, state := p.Run, p.Run.Monitor.Quorum.State
	all := slices.DeleteFunc(slices.Clone(state.Partitions), func(m *cluster.Partition) bool { return !r.IsTiered(m.Topic) || len(m.ISR) < 2 })
	if unclean := slices.DeleteFunc(slices.Clone(all), func(m *cluster.Partition) bool { return !state.Unclean(m.Topic) }); len(unclean) > 0 {
		all = unclean
	}
	if len(all) == 0 || r.World.Now() < f.until {
		return false, false
	}
	m := all[rng.IntN(len(all))]
	followers := slices.DeleteFunc(slices.Clone(m.ISR), func(id int32) bool { return id == m.Leader })
	stale := r.Servers[followers[rng.IntN(len(followers))]-1]
	session := time.Duration(r.Config.BrokerSessionTimeoutMs) * time.Millisecond
	silence := func(s *harness.Server, d time.Duration) {
		p.disturb(messageKind{key: kmsg.BrokerHeartbeat, controller: true}, s.Name, "", simnet.Fate{Delay: d}, d)
	}
	lag := 2*session + harness.LogUniform(rng, 2*time.Second, 6*time.Second)
	f.until = r.World.Now().Add(lag)
	p.disturb(messageKind{key: kmsg.Fetch, response: true}, "", stale.Name, simnet.Fate{Delay: lag}, lag)
	silence(stale, session+session/2)
	p.on(func(s signal) bool {
		return s.name == "segment-uploaded" && s.partition == m.Name() && !m.Member(stale.ID) && state.Unclean(m.Topic)
	}, func(signal) {
		for _, id := range m.Replicas {
			if id != stale.ID {
				silence(r.Servers[id-1], session+harness.LogUniform(rng, time.Second, 3*time.Second))
			}
		}
	})
	return true, true
}
