package saturation

// This file has the steps of the scenario "degraded" in which a broker's link is nearly dead, or is filled by one topic.

import (
	"slices"
	"time"

	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/scenarios/harness"
)

// trickle lets the victim send next to nothing to the other brokers, or receive next to nothing, or both. Its heartbeats still
// reach the controllers.
//
// Where two followers cannot reach the victim, one of them must take over before the victim can remove them from the ISR.
// Every other partition keeps its leader, and so all its records. Two replicas that cannot reach each other are alike, so neither
// may go on alone before replica.lag.time.max.ms has passed, as in Kafka.
func (o *operator) trickle(victim *harness.Server) bool {
	rate := harness.LogUniform[int64](o.Rand, 200, 2*recordBytes)
	if o.Rand.IntN(2) == 0 { // a slower link lets no probe pass in time
		rate = harness.LogUniform[int64](o.Rand, recordBytes, 2*recordBytes)
	}
	direction := o.Rand.IntN(3)
	sendsLittle := direction != 0
	receivesLittle := direction != 1
	o.eachPeer(victim, func(peer string) {
		if sendsLittle {
			o.Run.World.Net.Limit(victim.Name, peer, rate)
		}
		if receivesLittle {
			o.Run.World.Net.Limit(peer, victim.Name, rate)
		}
	})

	outvoted := func(p *cluster.Partition) bool { return p.Leader == victim.ID && len(p.ISR) > 2 }
	o.load.expose(o.load.lagMax+reaction, func(p *partition) bool { return outvoted(p.Partition) })
	o.load.trickling = true

	before := o.Run.Cluster.Partitions()
	kept := slices.DeleteFunc(slices.Clone(before), outvoted)
	lagLimitAt := o.load.now() + o.load.lagMax - hearsay
	if !o.sampleFor(o.load.lagMax, func() bool { return o.checkKept(kept, o.load.now() < lagLimitAt) }) {
		return false
	}

	for _, was := range before {
		stillLeads := o.Run.Cluster.Partition(was.Name()).Leader == victim.ID
		if sendsLittle && outvoted(was) && stillLeads && len(was.ISR) > o.load.minInSync[was.Name()] {
			o.Rec.Failf(checker.WritesResume, was.Name(), "%s still leads after it has sent %d bytes a second for %v", victim.Name, rate, o.load.lagMax)
		}
	}
	return true
}

// checkKept requires that the partitions have the same leaders as before. If needsFollower is set, each must also still have
// a follower in its ISR.
func (o *operator) checkKept(before []*cluster.Partition, needsFollower bool) bool {
	for _, was := range before {
		switch p := o.Run.Cluster.Partition(was.Name()); {
		case p.Leader != was.Leader:
			o.Rec.Failf(checker.WritesResume, p.Name(), "broker %d has lost its leadership, although only one follower could not reach it", was.Leader)
			return false
		case needsFollower && len(p.ISR) < min(len(was.ISR), 2):
			o.Rec.Failf(checker.ISRFollowsLag, p.Name(), "has lost its only follower before replica.lag.time.max.ms has passed")
			return false
		}
	}
	return true
}

// saturate lets the leader of all partitions send half of what the first one gets. The followers must stay in the ISR, which
// truth judges. The records of the quiet partitions must not wait for the first one's responses, which take 2 s each.
func (o *operator) saturate(leader *harness.Server) bool {
	o.eachPeer(leader, func(peer string) { o.Run.World.Net.Limit(leader.Name, peer, bytesPerSecond/2) })

	// The first large responses share their connection. A quiet replica that piles up behind them may pass for bulk for 10 s.
	if !o.Pause(o.load.lagMax, o.load.lagMax) {
		return false
	}
	return o.sampleFor(o.load.lagMax, func() bool {
		for _, f := range o.load.flows[1:] {
			p := o.load.partitions[f.String()]
			for _, id := range p.ISR {
				if lag := p.lag(id); lag > time.Second {
					o.Rec.Failf(checker.ISRFollowsLag, p.Name(), "has a few small records, and broker %d lacks one after %v beside a bulk load", id, lag)
					return false
				}
			}
		}
		return true
	})
}
