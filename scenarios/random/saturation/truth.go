package saturation

import (
	"slices"
	"sort"
	"time"

	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/node/replica"
	"seedlog/scenarios/harness"
)

const (
	sampleInterval = 100 * time.Millisecond
	// hearsay is how long a leader may take to learn of a follower's log end, besides the time for a response. It
	// covers replica.fetch.wait.max.ms and the queue of a busy link.
	hearsay = time.Second
	// reaction is how long a healthy cluster may take to act on what a leader knows.
	reaction = 5 * time.Second
)

// truth samples the log ends of all replicas, and judges the brokers' claims by them. A follower's lag is the age of the
// oldest record that it lacks. The rules are:
//
//   - A follower whose lag is far beyond replica.lag.time.max.ms leaves the ISR.
//   - So does a follower that stays well behind while another follower is mostly idle, if the ISR may shrink.
//   - Any other follower stays. If it is the only one and stays well behind, its leader reports it.
//   - Any other follower that keeps up with the log end, and reaches the high watermark, joins the ISR.
//   - A broker that has been down is in the ISR, and ready, only when it has what all other replicas got meanwhile.
//   - A follower that lacks records receives some.
type truth struct {
	*setup
	partitions map[string]*partition
	minInSync  map[string]int
	allInSync  bool
	// trickling is set while a broker can hardly reach the others, so that leaders know little about their followers.
	trickling bool
	// slowed is the broker whose links are slower than its load, or 0.
	slowed int32
	// throttled is set while a throttle applies. As in Kafka, a few replicas may then use all of it, and the others wait.
	throttled bool
	// applied has the metadata that each node has acted on.
	applied map[int32]*meta.Image
	// disturbedAt is when a node last did not serve. Without a controller, for example, no ISR can change.
	disturbedAt time.Duration
}

// partition is the samples of one partition in one leader epoch.
type partition struct {
	*cluster.Partition
	highWatermark int64
	samples       []sample
	replicas      map[int32]*follower
}

type sample struct {
	at time.Duration
	// ends has the log end of each replica by broker ID. It keeps the last known one while the broker is down.
	ends map[int32]int64
	// committed is set if the high watermark is at the leader's log end.
	committed bool
}

// follower has, for each rule, the last time at which that rule demanded nothing.
type follower struct {
	mayLeaveAt, mayStayAt, mayStayOutAt, advancedAt, harmlessAt, reportedAt time.Duration
	// presentAt is when the follower was last in the ISR, even if only in the leader's metadata, or its broker served.
	presentAt time.Duration
	// reachedAt is when the follower last had all records below the high watermark.
	reachedAt time.Duration
	// owed is the log end that the replica needs before it has caught up.
	owed int64
}

func newTruth(s *setup) *truth {
	w := &truth{setup: s, partitions: map[string]*partition{}, minInSync: map[string]int{}, applied: map[int32]*meta.Image{}}
	s.r.OnFact(func(node *harness.Server, fact any) {
		if published, ok := fact.(quorum.Publishing); ok && published.Done {
			w.applied[node.ID] = published.Image
		} else if ok {
			w.noteFenced(published.Image)
		}
	})
	s.r.Observe(func(_ *harness.Server, e event.Event) {
		if change, ok := e.(replica.ISRChanged); ok && !s.r.Stopping {
			w.checkShrink(w.partitions[harness.PartitionOf(e)], change)
		}
	})
	return w
}

// noteFenced lets fenced brokers leave their ISRs. A restart can be over before the next sample.
func (w *truth) noteFenced(image *meta.Image) {
	for _, p := range w.partitions { //order: each is independent
		for id, f := range p.replicas { //order: each is independent
			if b := image.Broker(id); b != nil && b.Fenced {
				f.mayLeaveAt = w.now()
			}
		}
	}
}

// leaderCountsOn reports whether the ISR in the leader's own metadata has a broker. Without a quorum, that can be long after it has left.
func (w *truth) leaderCountsOn(p *partition, id int32) bool {
	image := w.applied[p.Leader]
	if image == nil {
		return false
	}
	known := image.Topic(p.Topic).Partition(0)
	return known != nil && slices.Contains(known.ISR, id)
}

func serves(s *harness.Server) bool { return s.Ready() && !s.Stopping() && !s.Paused() }

// watch takes samples until the run heals.
func (w *truth) watch() {
	if w.r.Stopping {
		return
	}
	if w.trickling || slices.ContainsFunc(w.r.Servers, func(s *harness.Server) bool { return !serves(s) }) {
		w.disturbedAt = w.now()
	}

	w.allInSync = w.disturbedAt < w.now()
	for _, state := range w.r.Cluster.Partitions() {
		p := w.sample(state)
		w.allInSync = w.allInSync && len(p.ISR) == len(p.Replicas)
		for _, id := range p.Replicas {
			if id != p.Leader && p.Leader >= 0 {
				w.checkLag(p, id)
				w.checkSlow(p, id)
				w.checkReported(p, id)
				w.checkCaughtUp(p, id)
			}
		}
	}
	w.r.World.Sched.At(w.r.World.Now().Add(sampleInterval), w.watch)
}

func (w *truth) sample(state *cluster.Partition) *partition {
	p := w.partitions[state.Name()]
	if p == nil {
		p = new(partition)
		w.partitions[state.Name()] = p
	}
	if p.Partition == nil || p.Leader != state.Leader {
		// The followers may truncate their logs now, so the earlier samples say nothing about them.
		*p = partition{highWatermark: p.highWatermark, replicas: map[int32]*follower{}}
	}

	now := sample{at: w.now(), ends: map[int32]int64{}}
	for _, id := range state.Replicas {
		if p.replicas[id] == nil || !slices.Contains(p.Replicas, id) {
			p.replicas[id] = &follower{
				mayStayAt: now.at, mayStayOutAt: now.at, advancedAt: now.at, harmlessAt: now.at, reportedAt: now.at,
				presentAt: now.at, mayLeaveAt: -time.Hour,
			}
		}
		now.ends[id] = p.ago(0).ends[id]
		if local := w.r.Servers[id-1].Replica(state.Topic, 0); local != nil {
			offsets := local.Log().Offsets()
			now.ends[id] = offsets.LogEnd
			p.highWatermark = max(p.highWatermark, offsets.HighWatermark)
		}
	}
	now.committed = p.highWatermark >= now.ends[state.Leader]
	p.Partition = state
	p.samples = append(p.samples, now)
	return p
}

// ago returns the sample of the given age. It is empty if the leader is not that old.
func (p *partition) ago(age time.Duration) sample {
	if i := len(p.samples) - 1 - int(age/sampleInterval); i >= 0 {
		return p.samples[i]
	}
	return sample{}
}

// lag returns the age of the oldest record that a replica lacks.
func (p *partition) lag(id int32) time.Duration {
	now := p.ago(0)
	first := sort.Search(len(p.samples), func(i int) bool { return p.samples[i].ends[p.Leader] > now.ends[id] })
	return time.Duration(len(p.samples)-first) * sampleInterval
}

// backlogOf returns how many records the slowest member of a partition's ISR lacks.
func (w *truth) backlogOf(name string) (records int64) {
	p := w.partitions[name]
	ends := p.ago(0).ends
	for _, id := range p.ISR {
		records = max(records, ends[p.Leader]-ends[id])
	}
	return records
}

func (w *truth) checkLag(p *partition, id int32) {
	f := p.replicas[id]
	now := w.now()
	lag := p.lag(id)
	inISR := slices.Contains(p.ISR, id)
	s := w.r.Servers[id-1]

	leavesAnyway := !serves(s) || !w.r.Cluster.Unfenced(s) || w.trickling
	if leavesAnyway || lag > w.lagMax-w.responseTime()-hearsay {
		f.mayLeaveAt = now
	}
	if inISR || serves(s) || w.leaderCountsOn(p, id) {
		f.presentAt = now
	}
	if !inISR || lag <= w.lagMax {
		f.mayStayAt = now
	}
	if p.ago(0).ends[id] >= p.highWatermark {
		f.reachedAt = now
	}
	// A follower whose disk or link is only as fast as the load can stay a few records behind at each fetch. It lacks
	// committed records then, so Kafka would not add it either.
	if inISR || lag > hearsay || now-f.reachedAt > hearsay || (id == w.slowed && lag > 0) {
		f.mayStayOutAt = now
	}
	if lag == 0 || (w.throttled && !inISR) || p.ago(0).ends[id] != p.ago(sampleInterval).ends[id] {
		f.advancedAt = now
	}

	since := func(at time.Duration) time.Duration { return now - max(at, w.disturbedAt) }
	turn := time.Duration(len(w.partitions)+8) * w.responseTime() // after the other partitions, and a window of theirs
	switch {
	case since(f.mayStayAt) > 2*w.lagMax+reaction: // a new member has lagMax to catch up, and the check is periodic
		w.r.Rec.Failf(checker.ISRFollowsLag, p.Name(), "broker %d is still in the ISR with a lag of %v", id, lag)
	case since(f.mayStayOutAt) > reaction:
		w.r.Rec.Failf(checker.ISRFollowsLag, p.Name(), "broker %d has kept up for %v, and is not in the ISR", id, reaction)
	case since(f.advancedAt) > turn+reaction:
		w.r.Rec.Failf(checker.Liveness, p.Name(), "broker %d is behind, and has received nothing for %v", id, now-f.advancedAt)
	}
}

// share returns the percentage of the last replica.lag.time.max.ms in which a condition has held.
func (w *truth) share(p *partition, holds func(sample) bool) int {
	recent := p.samples[max(len(p.samples)-int(w.lagMax/sampleInterval), 0):]
	count := 0
	for _, s := range recent {
		if holds(s) {
			count++
		}
	}
	return 100 * count / len(recent)
}

// suffices reports whether the leader and the other followers that are idle so often would be a large enough ISR without one.
// The leader alone never is.
func (w *truth) suffices(p *partition, id int32, percent int) bool {
	others := slices.DeleteFunc(slices.Clone(p.ISR), func(b int32) bool { return b == id || b == p.Leader })
	others = slices.DeleteFunc(others, func(b int32) bool {
		return w.share(p, func(s sample) bool { return s.ends[b] >= s.ends[p.Leader] }) < percent
	})
	return 1+len(others) >= w.minInSync[p.Name()] && len(others) > 0
}

// outpacedFromAfar reports whether the ISR would be large enough with the other followers that lag only by their distance. Under
// a steady load such a follower never has the log end, so it never looks idle. It is at most two round trips behind. The responses
// of a follower with more lag do not reach the log end, for which Kafka removes it too.
func (w *truth) outpacedFromAfar(p *partition, id int32) bool {
	distance := w.roundTrip + sampleInterval
	fast := slices.DeleteFunc(slices.Clone(p.ISR), func(b int32) bool { return b == id || b == p.Leader || p.lag(b) > distance })
	return len(fast) > 0 && 1+len(fast) >= w.minInSync[p.Name()] && p.lag(id) > 2*distance
}

// checkSlow judges a member of the ISR that is behind, by whether the partition would do better without it.
func (w *truth) checkSlow(p *partition, id int32) {
	f := p.replicas[id]
	now := w.now()
	lag := p.lag(id)
	if !slices.Contains(p.ISR, id) {
		f.harmlessAt = now
		return
	}

	// The follower may have the records, and hold the commits up because its acknowledgements are slow.
	if w.share(p, func(s sample) bool { return s.committed }) < 10 && (w.suffices(p, id, 25) || w.outpacedFromAfar(p, id)) {
		f.mayLeaveAt = now
	}

	if lag <= w.lagMax/5 || !w.suffices(p, id, 75) {
		f.harmlessAt = now
	}
	if harmful := now - max(f.harmlessAt, w.disturbedAt); harmful > w.lagMax+w.lagMax/2+reaction { // the check is periodic
		w.r.Rec.Failf(checker.ISRFollowsLag, p.Name(), "broker %d alone has held writes up for %v, and is still in the ISR with a lag of %v", id, harmful, lag)
	}
}

// checkReported requires that an operator learns of an only follower that slows the writes down.
func (w *truth) checkReported(p *partition, id int32) {
	f := p.replicas[id]
	leader := w.r.Servers[p.Leader-1].Replica(p.Topic, 0)
	onlyFollower := len(p.ISR) == 2 && slices.Contains(p.ISR, id)
	if leader == nil || !onlyFollower || p.lag(id) <= 2*time.Second || slices.Contains(leader.Stats().SlowFollowers, id) {
		f.reportedAt = w.now()
	}
	if unreported := w.now() - max(f.reportedAt, w.disturbedAt); unreported > w.lagMax+reaction {
		w.r.Rec.Failf(checker.ISRFollowsLag, p.Name(), "broker %d has held writes up for %v, and its leader does not report it as slow", id, unreported)
	}
}

// checkShrink judges a change of the ISR as its leader reports it.
func (w *truth) checkShrink(p *partition, change replica.ISRChanged) {
	if p == nil || change.LeaderEpoch != p.LeaderEpoch {
		return
	}
	// A broker that is stopped during its start can join the ISR and leave it again between two samples.
	for _, id := range change.ISR {
		if f := p.replicas[id]; f != nil && change.Joined > 0 {
			f.presentAt = w.now()
		}
	}
	if change.Left == 0 {
		return
	}

	// The leader's proposal may have waited for a controller, or for the end of the leader's own pause.
	delay := reaction
	if w.now()-w.disturbedAt < reaction {
		delay = time.Minute
	}
	explained := 0
	for _, id := range p.Replicas {
		f := p.replicas[id]
		mayLeave := w.now()-f.mayLeaveAt < delay || !serves(w.r.Servers[id-1])
		longGone := w.now()-f.presentAt > reaction // a stopped broker must not explain why another one leaves
		if !slices.Contains(change.ISR, id) && mayLeave && !longGone {
			explained++
		}
	}
	if explained < change.Left {
		w.r.Rec.Failf(checker.ISRFollowsLag, p.Name(), "the ISR shrinks to %v, although the followers were less than %v behind; the log ends are %v",
			change.ISR, w.lagMax-w.responseTime()-hearsay, p.ago(0).ends)
	}
}

func (w *truth) checkCaughtUp(p *partition, id int32) {
	f := p.replicas[id]
	s := w.r.Servers[id-1]
	inISR := slices.Contains(p.ISR, id)
	if !inISR && !w.r.Cluster.Unfenced(s) && serves(w.r.Servers[p.Leader-1]) {
		known := p.ago(w.responseTime() + hearsay).ends
		f.owed = known[p.Leader]
		for _, other := range p.Replicas {
			if other != id {
				f.owed = min(f.owed, known[other])
			}
		}
	}

	end := p.ago(0).ends[id]
	switch {
	case end >= f.owed || !serves(s) || !w.r.Cluster.Unfenced(s):
	case inISR:
		w.r.Rec.Failf(checker.ISRFollowsLag, p.Name(), "broker %d is in the ISR at offset %d; the others had %d before it returned", id, end, f.owed)
	case s.Incarnation().Node.CheckInSync() != nil:
	case w.applied[id].Offset < w.r.BlackBox.Image.Offset: // the broker may not know yet that it was fenced, or that there is a leader
		w.r.Count(checker.Electable, 1)
		w.r.Excuse(checker.Electable, checker.PendingChange)
	default:
		w.r.Rec.Failf(checker.ISRFollowsLag, p.Name(), "broker %d is ready at offset %d; the others had %d before it returned", id, end, f.owed)
	}
}
