package saturation

// This file has the steps of the scenario "degraded". Each makes one node sick or absent, and judges what that costs the producers.

import (
	"slices"
	"time"

	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/node/event"
	"seedlog/node/replica"
	"seedlog/scenarios/harness"
)

// ailment is what happens to the nodes of a run. The settings and the load depend on it, so a run has only one kind.
type ailment string

const (
	slowFollower       ailment = "slow-follower"
	overloadedFollower ailment = "overloaded-follower"
	distantFollower    ailment = "distant-follower"
	tricklingLink      ailment = "trickling-link"
	bulkLoad           ailment = "bulk-load"
	throttledCopy      ailment = "throttled-copy"
	stopBesideSlow     ailment = "stop-beside-slow-follower"
	stopBesidePaused   ailment = "stop-beside-paused-follower"
	lateStart          ailment = "late-start"
)

// ailments lists those with most variants twice.
var ailments = []ailment{
	slowFollower, overloadedFollower, distantFollower, tricklingLink, tricklingLink, bulkLoad,
	throttledCopy, stopBesideSlow, stopBesidePaused, stopBesidePaused, lateStart,
}

const (
	// heldMax is how long a stop may delay a write with acks=1 if a successor has everything: the 2 s of
	// docs/decisions/0127-planned-leader-changes.md, and time for the election.
	heldMax = 4 * time.Second
	// slowdownMax is how many times slower than its load a slow follower is at most.
	slowdownMax = 8
	// sessionTimeout is the default of broker.session.timeout.ms.
	sessionTimeout = 9 * time.Second
)

func (o *operator) ail() bool {
	victim := o.Run.Servers[o.anyPartition().Replicas[o.Rand.IntN(2)]-1]
	switch o.load.ailment {
	case overloadedFollower:
		victim = o.Run.Servers[o.anyPartition().Replicas[1]-1]
	case bulkLoad:
		victim = o.Run.Servers[o.anyPartition().Replicas[0]-1]
	case tricklingLink: // usually a leader
		victim = o.Run.Servers[o.anyPartition().Replicas[o.Rand.IntN(4)/3]-1]
	case throttledCopy:
		return o.copyThrottled()
	case stopBesidePaused:
		return o.stopWhilePaused(o.anyPartition().Replicas)
	}
	o.Run.NoteFault(victim.Name, "is the victim")
	defer o.heal(victim)

	switch o.load.ailment {
	case slowFollower: // truth.checkSlow judges this
		return o.perhapsOneDown(victim, func() bool {
			o.slowDown(victim)
			return o.Pause(3*o.load.lagMax, 4*o.load.lagMax)
		})
	case overloadedFollower:
		return o.overload(victim)
	case distantFollower:
		return o.moveAway(victim)
	case tricklingLink:
		return o.perhapsOneDown(victim, func() bool { return o.trickle(victim) })
	case bulkLoad:
		return o.perhapsOneDown(victim, func() bool { return o.saturate(victim) })
	case stopBesideSlow:
		return o.stopBeside(victim)
	}
	return o.startLate(victim)
}

// perhapsOneDown runs a step, in some runs while a broker other than the victim is stopped, as in a rolling restart. Partitions
// with three replicas then have only one follower.
func (o *operator) perhapsOneDown(victim *harness.Server, step func() bool) bool {
	if o.Rand.IntN(3) > 0 {
		return step()
	}

	others := slices.DeleteFunc(o.Shuffled(o.Run.BrokerNodes), func(s *harness.Server) bool { return s == victim })
	return o.Restart(others[:1], func() bool {
		defer o.heal(victim) // the restart ends only when the cluster is healthy
		return o.Pause(hearsay, hearsay) && step()
	})
}

// sampleFor calls judge at each sample, until the time is over or judge returns false.
func (o *operator) sampleFor(d time.Duration, judge func() bool) bool {
	for end := o.load.now() + d; o.load.now() < end; {
		if !judge() || !o.Pause(sampleInterval, sampleInterval) {
			return false
		}
	}
	return true
}

// eachPeer has the scheduler call fn for each other broker.
func (o *operator) eachPeer(victim *harness.Server, fn func(peer string)) {
	for _, s := range o.Run.BrokerNodes {
		if s != victim {
			o.soon(func() { fn(s.Name) })
		}
	}
}

func (o *operator) heal(victim *harness.Server) {
	o.load.slowed = 0
	net := o.Run.World.Net
	o.eachPeer(victim, func(peer string) {
		net.Limit(victim.Name, peer, 0)
		net.Limit(peer, victim.Name, 0)
		net.Delay(peer, victim.Name, 0)
	})

	// What a link has accepted still arrives at the old rate.
	for o.load.trickling && !net.Quiet(sampleInterval) && o.Pause(sampleInterval, sampleInterval) {
	}
	o.load.trickling = false
}

// slowDown lets the victim receive a third of one partition's load at most.
func (o *operator) slowDown(victim *harness.Server) {
	o.load.slowed = victim.ID
	rate := bytesPerSecond / (3 + o.Rand.Int64N(slowdownMax-2))
	o.eachPeer(victim, func(peer string) { o.Run.World.Net.Limit(peer, victim.Name, rate) })
}

// overload makes the victim too slow for one partition, while it could keep up with the quiet ones. Then the other
// follower may stop. The quiet partitions need the victim now, however slow it is.
func (o *operator) overload(victim *harness.Server) bool {
	o.slowDown(victim)
	if !o.Pause(4*o.load.lagMax, 5*o.load.lagMax) {
		return false
	}
	if o.Rand.IntN(2) == 0 {
		return true
	}

	other := o.Run.Servers[o.anyPartition().Replicas[2]-1]
	return o.Restart([]*harness.Server{other}, func() bool {
		// A follower that has been out of sync needs the leader's list of producers before it joins. That query, the end of
		// the pipeline and the next fetch each wait in the link's queue, like the records before them.
		wait := 4*o.load.responseTime() + reaction
		if !o.Pause(wait, wait) {
			return false
		}
		for _, f := range o.load.flows {
			if p := o.Run.Cluster.Partition(f.String()); f.quiet && len(p.ISR) < min(o.load.minInSync[p.Name()], 2) {
				o.Rec.Failf(checker.WritesResume, p.Name(), "needs %s, which could keep up, but the ISR is still %v", victim.Name, p.ISR)
			}
		}
		o.heal(victim) // the restart ends only when the cluster is healthy
		return true
	})
}

// moveAway puts the victim far away under a light load. It keeps up, so it must stay in every ISR.
func (o *operator) moveAway(victim *harness.Server) bool {
	delay := harness.LogUniform(o.Rand, o.load.lagMax/30, o.load.lagMax/12)
	o.eachPeer(victim, func(peer string) { o.Run.World.Net.Delay(peer, victim.Name, delay) })

	return o.sampleFor(3*o.load.lagMax, func() bool {
		short := o.Run.Cluster.UnderReplicated()
		if len(short) > 0 {
			o.Rec.Failf(checker.ISRFollowsLag, victim.Name, "keeps up at a distance of %v, but these are under-replicated: %v", delay, short)
		}
		return len(short) == 0
	})
}

// stopBeside restarts one or two other brokers while the victim is far behind, and still in the ISR. If two stop together,
// one may be the other's only good successor.
func (o *operator) stopBeside(victim *harness.Server) bool {
	o.slowDown(victim)
	if !o.Pause(2*time.Second, 4*time.Second) {
		return false
	}

	others := slices.DeleteFunc(o.Shuffled(o.Run.BrokerNodes), func(s *harness.Server) bool { return s == victim })
	stopped := others[:1+o.Rand.IntN(2)]
	var spared []*flow // the flows whose partitions can do without the victim
	for _, f := range o.load.flows {
		p := o.Run.Cluster.Partition(f.String())
		rest := slices.DeleteFunc(slices.Clone(p.ISR), func(id int32) bool { return id == victim.ID })
		if len(rest) >= 2 && len(stopped) == 1 {
			f.longestWrite = 0
			spared = append(spared, f)
		}
	}

	return o.Restart(stopped, func() bool {
		for _, f := range spared {
			if f.longestWrite > heldMax {
				o.Rec.Failf(checker.WritesResume, f.String(), "a write with acks=1 took %v in a stop, although a successor had everything", f.longestWrite)
			}
		}
		return true
	})
}

// stopWhilePaused restarts a partition's replicas while its last one is paused or cut off. That victim continues shortly before they
// start at the latest, and lacks the records with acks=1 that they have taken meanwhile.
func (o *operator) stopWhilePaused(replicas []int32) bool {
	var others []*harness.Server
	for _, id := range replicas[:len(replicas)-1] {
		others = append(others, o.Run.Servers[id-1])
	}
	victim := o.Run.Servers[replicas[len(replicas)-1]-1]

	others = o.Shuffled(others)
	oneByOne := o.Rand.IntN(3) > 0
	if oneByOne {
		o.stop(others[0])
	}

	length := harness.LogUniform(o.Rand, 6*time.Second, 60*time.Second)
	delay := 2 * time.Second
	if o.Rand.IntN(2) == 0 { // the victim returns at about the time when the last leader gives up on it
		length = harness.LogUniform(o.Rand, 7*time.Second, 13*time.Second)
		delay = 700 * time.Millisecond
	}
	o.load.expose(length+5*time.Second, func(p *partition) bool { return p.Leader == victim.ID || p.Replicas[0] == victim.ID })
	end := o.detach(victim, length)
	resume := func() bool {
		o.soon(end)
		return o.Pause(100*time.Millisecond, time.Second)
	}

	if !o.Pause(delay/5, delay) {
		return false
	}
	if !oneByOne {
		return o.Restart(others, resume)
	}

	// The node that stopped first may bring the quorum back while the last leader is still down.
	return o.Restart(others[1:], func() bool {
		if !resume() {
			return false
		}
		o.start(others[0])
		return o.Pause(o.load.leaderWait/4, o.load.leaderWait/2)
	})
}

// detach pauses the victim, or holds up its traffic with the other nodes, for at most the given time. The scheduler may call the
// result to end that earlier.
func (o *operator) detach(victim *harness.Server, length time.Duration) (end func()) {
	net := o.Run.World.Net
	bothWays := func(change func(from, to string)) func() {
		return func() {
			for _, s := range o.Run.Servers {
				if s != victim {
					change(s.Name, victim.Name)
					change(victim.Name, s.Name)
				}
			}
		}
	}

	how := "paused"
	begin, end := victim.Pause, victim.Resume
	if o.Rand.IntN(2) == 0 {
		how = "cut off"
		begin, end = bothWays(net.Partition), bothWays(net.Heal)
	}
	o.Run.NoteFault(victim.Name, "is %s for up to %v", how, length)
	o.soon(begin)
	o.Run.World.Sched.At(o.Run.World.Now().Add(length), end)
	return end
}

// startLate stops the cluster, with the victim last. The victim is then either killed and starts with the others, or it
// stops cleanly and starts only when the others have given up waiting for it.
func (o *operator) startLate(victim *harness.Server) bool {
	others := slices.DeleteFunc(o.Shuffled(o.Run.Servers), func(s *harness.Server) bool { return s == victim })
	for _, s := range others {
		o.stop(s)
	}
	if o.Rand.IntN(2) == 0 {
		o.Run.NoteFault(victim.Name, "is killed")
		o.soon(func() { victim.Crash(false) })
		for _, s := range o.Shuffled(o.Run.Servers) {
			if !o.Pause(10*time.Millisecond, o.load.leaderWait/20) {
				return false
			}
			o.start(s)
		}
		return true
	}

	o.stop(victim)
	o.load.expose(0, func(p *partition) bool { return p.Leader == victim.ID })
	o.late = victim
	for _, f := range o.load.flows {
		f.stoppedAt = f.acknowledgedEnd
	}
	for _, s := range others {
		o.start(s)
	}

	limit := max(o.load.leaderWait, sessionTimeout) + 2*reaction
	if !o.Pause(limit, limit) {
		return false
	}
	for _, p := range o.Run.Cluster.Partitions() {
		o.checkReplaced(p, victim)
	}
	o.start(victim)
	return true
}

func (o *operator) checkReplaced(p *cluster.Partition, absent *harness.Server) {
	replaceable := slices.ContainsFunc(p.Replicas, func(id int32) bool { return id != absent.ID && p.Member(id) })
	if replaceable && (p.Leader < 0 || p.Leader == absent.ID) {
		o.Rec.Failf(checker.WritesResume, p.Name(), "still waits for %s, and last.leader.wait.ms is %v", absent.Name, o.load.leaderWait)
	}
}

// checkSetAside requires that a broker which has started late keeps the acknowledged records that it truncates.
func (o *operator) checkSetAside(s *harness.Server, e event.Event) {
	diverged, ok := e.(replica.LogDiverged)
	if !ok || s != o.late {
		return
	}
	for _, f := range o.load.flows {
		end := min(f.stoppedAt, diverged.From)
		if f.String() == harness.PartitionOf(e) && diverged.To < end && !s.HasSetAside(f.String(), end-1) {
			o.Rec.Failf(checker.AckedRecordsStay, s.Where(f.String()), "was truncated, and no -stray folder has the acknowledged offset %d", end-1)
		}
	}
}
