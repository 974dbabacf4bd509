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

// badSuccessor gives a tiered partition a leader that lacks records which another replica has uploaded.
type badSuccessor struct{ until clock.Instant }

func (*badSuccessor) Applies(r *harness.Run) bool { return tieredRun(r) && severalNodes(r) }

func (f *badSuccessor) Inject(p *Plan, rng *rand.Rand) (fired, effective bool) {
	r, state := p.Run, p.Run.Monitor.Quorum.State
	all := slices.DeleteFunc(slices.Clone(state.Partitions), func(m *cluster.Partition) bool { return !r.IsTiered(m.Topic) || len(m.ISR) < 2 })
	unclean := slices.DeleteFunc(slices.Clone(all), func(m *cluster.Partition) bool { return !state.Unclean(m.Topic) })
	if len(all) == 0 || r.World.Now() < f.until {
		return false, false
	}
	step := succession.unsynced
	if len(unclean) > 0 && rng.IntN(4) > 0 {
		all, step = unclean, succession.stale
	} else if rng.IntN(4) == 0 {
		step = succession.stale
	}
	m := all[rng.IntN(len(all))]
	followers := slices.DeleteFunc(slices.Clone(m.ISR), func(id int32) bool { return id == m.Leader })
	session := time.Duration(r.Config.BrokerSessionTimeoutMs) * time.Millisecond
	f.until = r.World.Now().Add(step(succession{p, rng, m, r.Servers[followers[rng.IntN(len(followers))]-1], session}))
	return true, true
}

// succession makes a follower the only replica of a partition that the controller hears from. The others go on running.
type succession struct {
	*Plan
	rng       *rand.Rand
	partition *cluster.Partition
	successor *harness.Server
	session   time.Duration
}

// stale keeps the successor behind until it has left the ISR, so that it may be elected uncleanly. The other replicas
// may then keep their own records for a while, at offsets at which it uploads new ones. It returns how long that takes.
func (x succession) stale() time.Duration {
	m, lag := x.partition, 2*x.session+harness.LogUniform(x.rng, time.Second, 4*time.Second)
	x.holdRecords(x.successor, lag)
	x.silence(x.successor, x.session+x.session/2)
	x.on(func(s signal) bool {
		return s.name == "segment-uploaded" && s.partition == m.Name() && !m.Member(x.successor.ID) && x.Run.Monitor.Quorum.State.Unclean(m.Topic)
	}, func(signal) {
		diverge := x.rng.IntN(3) > 0
		for _, s := range x.others() {
			d := x.session + harness.LogUniform(x.rng, time.Second, 3*time.Second)
			if x.silence(s, d); diverge {
				x.setStoreFaultOf(s.Name, simstore.Outage, 1, d)
				x.on(func(led signal) bool { return led.name == "leader-began" && led.partition == m.Name() }, func(signal) {
					x.holdRecords(s, harness.LogUniform(x.rng, 2*time.Second, 8*time.Second))
				})
			}
		}
	})
	return lag
}

// unsynced lets the successor take over after an upload, and cuts its power before it has read the manifest.
func (x succession) unsynced() time.Duration {
	m, s, d := x.partition, x.successor, 2*x.session+harness.LogUniform(x.rng, time.Second, 3*time.Second)
	x.on(func(up signal) bool { return up.name == "segment-uploaded" && up.partition == m.Name() }, func(signal) {
		x.setStoreFaultOf(s.Name, simstore.Outage, 1, d)
		for _, other := range x.others() {
			x.silence(other, d)
		}
		x.on(func(signal) bool { return len(m.ISR) == 1 && m.ISR[0] == s.ID }, func(signal) {
			x.After(0, func() {
				if s.Up() && x.Run.CanLoseData(s) {
					x.Crash(s, true)
				}
			})
		})
	})
	return d
}

func (x succession) others() (servers []*harness.Server) {
	for _, id := range x.partition.Replicas {
		if id != x.successor.ID {
			servers = append(servers, x.Run.Servers[id-1])
		}
	}
	return servers
}

func (x succession) silence(s *harness.Server, d time.Duration) {
	x.disturb(messageKind{key: kmsg.BrokerHeartbeat, controller: true}, s.Name, "", simnet.Fate{Delay: d}, d)
}

func (x succession) holdRecords(s *harness.Server, d time.Duration) {
	x.disturb(messageKind{key: kmsg.Fetch, response: true}, "", s.Name, simnet.Fate{Delay: d}, d)
}
