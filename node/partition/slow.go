package partition

// This file decides when a follower leaves the ISR although its lag is within replica.lag.time.max.ms.
//
// Producers with acks=all wait for the slowest member of the ISR. A follower that is too slow for their load therefore
// slows them down, and its lag stops growing. For example, producers that keep 20 MB unacknowledged hold a follower with
// 1.5 MB/s at a lag of 13 s for ever, and each write takes that long.
//
// Kafka removes a follower whose responses no longer reach the log end. That test does not carry over. Kafka appends one
// request of a connection at a time, so its backlog counts the producers. Seedlog appends all requests in flight, so a
// single bulk load can exceed any response, and would empty the ISR of a healthy cluster.
//
// The leader therefore asks whether the partition would gain from the removal. A follower is slow if both of these hold:
//
//  1. It has been late for all of replica.lag.time.max.ms; see [Leader.noteLateness].
//  2. Enough other members copy much faster; see [Leader.slow]. If a load saturates all links, none does.

import (
	"time"

	"seedlog/clock"
)

const (
	// A lag of replica.lag.time.max.ms divided by distanceShare may be due to distance alone. That is 5 s by default.
	distanceShare = 6
	// slowFactor is how many times the pace of the other members a slow follower has at least. That is a third of their speed.
	slowFactor = 8
)

// pace is how long a follower takes for its next acknowledgement, averaged over time. An idle follower counts with 0.
//
// The lag cannot serve for this. If two followers have saturated links, the slightly faster one stays near the log end,
// and the other has the whole backlog. But both are busy with long responses, so their paces are similar. A follower that is
// three times as fast needs a third of the time for the same records, and is idle for two thirds, so its pace is a ninth.
type pace struct {
	mean time.Duration
	// since is when the follower last advanced, or began or ceased to lack records.
	since clock.Instant
	busy  bool
}

// note records a fetch. The mean covers about the given window.
func (p *pace) note(advanced, complete bool, now clock.Instant, window time.Duration) {
	if p.busy && !advanced && !complete {
		return
	}

	if elapsed := now.Sub(p.since); elapsed > 0 {
		sample := time.Duration(0)
		if p.busy {
			sample = elapsed
		}
		p.mean += (sample - p.mean) / (1 + window/elapsed)
		p.since = now
	}
	p.busy = !complete
}

// noteLateness records at a fetch whether the follower is late, which usually means a lag above one step of the
// endHistory. Two kinds of follower may lag more:
//
//   - One whose responses reach the log end. It keeps up, and may just be far away.
//   - The only follower in the ISR. Nothing shows how fast it should be, and its removal leaves a single copy.
func (l *Leader) noteLateness(f *follower, now clock.Instant, lagMax time.Duration) {
	allowed := lagMax / lagSteps
	keepsUp := now.Sub(f.caughtUpAt) <= lagMax/distanceShare
	if keepsUp || l.onlyFollower(f) {
		allowed = lagMax / distanceShare
	}

	if lagMax == 0 || now.Sub(f.lagsSince()) <= allowed { // FollowerFetch.LagMax is optional
		f.lateSince = clock.Never
	} else {
		f.lateSince = min(f.lateSince, max(f.lagsSince(), now.Add(-lagMax)))
	}
}

func (l *Leader) onlyFollower(f *follower) bool { return len(l.reg.ISR) == 2 && l.inISR(f.id) }

// staysLate reports whether a follower has been late for longer than lagMax.
func (f *follower) staysLate(lagMax time.Duration, now clock.Instant) bool {
	return f.lateSince < now.Add(-lagMax)
}

// slow reports whether a member of the ISR should leave it, so that writes go on at the speed of the others. It stays
// if fewer than min.insync.replicas members are fast, because writes would then fail or be just as slow.
func (l *Leader) slow(f *follower, leaderEnd int64, lagMax time.Duration, now clock.Instant) bool {
	if !f.staysLate(lagMax, now) {
		return false
	}

	faster := 0
	for i := range l.followers {
		other := &l.followers[i]
		current := other.endOffset >= leaderEnd || now.Sub(other.lagsSince()) <= lagMax/distanceShare
		healthy := other.known && current && other.lateSince == clock.Never
		if l.inISR(other.id) && healthy && slowFactor*other.pace.mean <= f.pace.mean {
			faster++
		}
	}
	return 1+faster >= l.required && (faster > 0 || l.onlyFollower(f))
}
