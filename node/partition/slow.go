package partition

// This file decides when a follower leaves the ISR although its lag is within replica.lag.time.max.ms.
//
// Producers with acks=all wait for the slowest member of the ISR. A follower that is too slow for their load therefore
// slows them down, and its lag stops growing. For example, producers that keep 20 MB unacknowledged hold a follower with
// 1.5 MB/s at a lag of 13 s for ever, and each write takes that long.
//
// Kafka removes a follower whose responses no longer reach the log end. That test alone does not carry over. Kafka appends one
// request of a connection at a time, so its backlog counts the producers. Seedlog appends all requests in flight, so a
// single bulk load can exceed any response, and would empty the ISR of a healthy cluster.
//
// The leader therefore also asks whether the partition would gain from the removal. A follower is slow if both of these hold:
//
//  1. It has been late for all of replica.lag.time.max.ms; see [Leader.late].
//  2. Enough other members copy much faster; see [Leader.outpaced]. If a load saturates all links, none does.
//
// A slow follower that has left the ISR goes on copying, so its link or disk stays saturated. It may keep up with quiet
// partitions, but their commits wait in the same queue. While it loses ground in one partition, it therefore counts as
// overloaded in all that this broker leads. It leaves the ISRs that it delays, and joins none that can do without it.
// That rule spares a partition's only follower, which leaves only if it is slow in that partition too.

import (
	"slices"
	"time"

	"seedlog/clock"
)

const (
	// A lag of replica.lag.time.max.ms divided by distanceShare may be due to distance alone. That is 5 s by default.
	distanceShare = 6
	// A lag of replica.lag.time.max.ms divided by harmlessShare is not worth a replica. That is half a second by default.
	harmlessShare = 64
	// noticeableShare takes the place of harmlessShare for a follower that is overloaded. That is an eighth of a second by default.
	noticeableShare = 256
	// onlyFollowerLag replaces the harmless lag for the only follower in the ISR. Nothing shows how fast that follower should be,
	// and its removal leaves a single copy.
	onlyFollowerLag = 1500 * time.Millisecond //fixed: a pure core has no runtime
	// slowFactor is how many times the pace of the other members a slow follower has at least. That is a third of their speed.
	slowFactor = 8
	// A period of a chase is replica.lag.time.max.ms divided by chaseShare. That is 10 s by default.
	chaseShare = 3
)

// lateness is a period in which a follower has been late whenever it advanced. The zero value stands for none.
type lateness struct {
	lasts       bool
	since, last clock.Instant
}

// note records the verdict on a fetch. A follower that is late now has been so since its lag began.
func (p *lateness) note(late bool, lagsSince, now clock.Instant, lagMax time.Duration) {
	if late && (!p.lasts || now.Sub(p.last) > lagMax) {
		p.since = max(lagsSince, now.Add(-lagMax))
	}
	p.lasts = late
	p.last = now
}

// exceeds reports whether the period is longer than lagMax. Only a fetch changes that, so the passing of time never makes
// the high watermark wait for a follower again.
func (p *lateness) exceeds(lagMax time.Duration) bool { return p.lasts && p.last.Sub(p.since) > lagMax }

// late judges a fetch that acknowledges records. laggedSince is when the oldest of them was appended.
//
// Usually a follower is late if it is behind, and its responses do not reach the log end. If they do, the follower keeps up,
// and may just be far away. But many partitions can share a slow link, and each then gets all its records when its turn comes.
// So the follower is also late if the records have waited for longer than any distance explains. Even a follower
// that keeps up must first finish the previous response, so the time for that does not count.
func (l *Leader) late(f *follower, laggedSince, now clock.Instant, lagMax time.Duration) bool {
	farthest := lagMax / distanceShare
	harmless := lagMax / harmlessShare
	if l.onlyFollower(f) {
		harmless = min(onlyFollowerLag, farthest)
	}

	fallsBehind := now.Sub(f.caughtUpAt) > farthest && now.Sub(f.lagsSince()) > harmless
	takesTurns := now.Sub(laggedSince)-f.pace > farthest
	return lagMax > 0 && (fallsBehind || takesTurns) // FollowerFetch.LagMax is optional
}

// onlyFollower reports whether the ISR has no other follower.
func (l *Leader) onlyFollower(f *follower) bool {
	return !slices.ContainsFunc(l.reg.ISR, func(id int32) bool { return id != l.self && id != f.id })
}

// slow reports whether a member of the ISR should leave it, so that writes go on at the speed of the others.
func (l *Leader) slow(f *follower, leaderEnd int64, lagMax time.Duration, now clock.Instant) bool {
	active := now.Sub(f.lateness.last) <= lagMax // nobody waits for the follower of an idle partition
	staysLate := f.lateness.exceeds(lagMax) && f.endOffset < leaderEnd
	return active && (staysLate || l.delays(f, lagMax, now)) && l.outpaced(f, leaderEnd, lagMax, now)
}

// delays reports whether an overloaded follower still holds up this partition's commits.
//
// The busy partition gets a connection of its own when the follower leaves its ISR, and that often ends the delay. So only what
// was measured since then counts, which is at least one period of a chase.
func (l *Leader) delays(f *follower, lagMax time.Duration, now clock.Instant) bool {
	measured := now.Sub(f.lateness.last) <= lagMax/chaseShare
	return f.overloaded && measured && min(f.pace, f.recentPace) > lagMax/noticeableShare && !l.onlyFollower(f)
}

// outpaced reports whether min.insync.replicas members of the ISR are much faster than a follower. Otherwise writes
// would fail without that follower, or be just as slow.
func (l *Leader) outpaced(f *follower, leaderEnd int64, lagMax time.Duration, now clock.Instant) bool {
	faster := 0
	for i := range l.followers {
		other := &l.followers[i]
		current := other.endOffset >= leaderEnd || now.Sub(other.lagsSince()) <= lagMax/distanceShare
		healthy := other.known && current && !other.lateness.lasts && !other.overloaded
		if l.inISR(other.id) && healthy && slowFactor*other.pace <= f.pace {
			faster++
		}
	}
	return 1+faster >= l.required && (faster > 0 || l.onlyFollower(f))
}

// chase compares the backlogs of a follower outside the ISR at the two ends of a period. The zero value stands for no period.
type chase struct {
	backlog int64 // in records, when the current period began
	began   clock.Instant
	// failing is the verdict on the previous period: the follower was saturated, and lost ground nevertheless.
	failing bool
}

// noteChase judges a fetch that acknowledges records. Between such fetches, even a follower that gains ground falls behind.
func (l *Leader) noteChase(f *follower, x FollowerFetch) {
	backlog := x.LeaderEnd - x.Offset
	switch {
	case backlog <= 0 || l.inISR(f.id):
		f.chase = chase{}
	case f.chase.backlog == 0:
		f.chase = chase{backlog: backlog, began: x.Now}
	case x.Now.Sub(f.chase.began) > x.LagMax/chaseShare:
		// A follower that is throttled or far away may lose ground too, but it is not saturated.
		saturated := f.lateness.lasts && f.pace > x.LagMax/harmlessShare && l.outpaced(f, x.LeaderEnd, x.LagMax, x.Now)
		f.chase = chase{backlog: backlog, began: x.Now, failing: saturated && backlog > f.chase.backlog}
	}
}

// Overloads reports whether this partition has overloaded a follower, as of its last fetch.
func (l *Leader) Overloads(id int32) bool {
	f := l.find(id)
	return f != nil && f.chase.failing
}

// AppendOverloaded appends the followers that this partition overloads, unless ids has them already.
func (l *Leader) AppendOverloaded(ids []int32, lagMax time.Duration, now clock.Instant) []int32 {
	for i := range l.followers {
		// A replica that has failed never advances again, and must not keep its broker out of the other ISRs.
		if f := &l.followers[i]; f.chase.failing && now.Sub(f.chase.began) <= 2*lagMax && !slices.Contains(ids, f.id) {
			ids = append(ids, f.id)
		}
	}
	return ids
}

// SetOverloaded takes the followers that any partition of this broker overloads.
func (l *Leader) SetOverloaded(ids []int32) {
	for i := range l.followers {
		l.followers[i].overloaded = slices.Contains(ids, l.followers[i].id)
	}
}

// keptOut reports whether a follower must stay outside the ISR even if it has all records.
func (l *Leader) keptOut(f *follower) bool {
	return f.overloaded && len(l.reg.ISR) >= max(l.required, 2)
}
