package partition

// This file tracks the followers' progress. [Leader] has the overview.

import (
	"cmp"
	"slices"
	"time"

	"seedlog/clock"
)

// FollowerFetch describes a follower's fetch. A fetch at Offset proves that the follower has all records below
// that offset.
type FollowerFetch struct {
	Replica     int32
	BrokerEpoch int64 // -1 if the follower has not registered yet
	Offset      int64
	LogStart    int64 // the follower's log start offset, or -1 if not sent
	LeaderEnd   int64 // the leader's log end offset at the time of the fetch
	Now         clock.Instant
	ReadAt      clock.Instant // when the log was read, which in a pipeline can be much later than Now
	LagMax      time.Duration // replica.lag.time.max.ms
	// Pace is how long the follower takes for a response on the connection of this fetch, averaged over busy and idle times.
	Pace time.Duration
}

// Has reports whether a broker is one of the followers.
func (l *Leader) Has(id int32) bool { return l.find(id) != nil }

// AwaitsFirstFetch reports whether some follower has not fetched in this leader epoch.
func (l *Leader) AwaitsFirstFetch() bool {
	return slices.ContainsFunc(l.followers, func(f follower) bool { return !f.known })
}

func (l *Leader) find(id int32) *follower {
	for i := range l.followers {
		if l.followers[i].id == id {
			return &l.followers[i]
		}
	}
	return nil
}

// FollowerFetched records a follower's fetch. It reports whether the fetching broker is an assigned replica of
// the partition, and whether that replica's log start offset moved. It runs for every partition of every
// fetch, and allocates only while the history of log ends grows.
//
// A delayed fetch from an older broker epoch is ignored, because the broker may have lost records when it
// restarted. A fetch without a broker epoch might also predate a restart, so it is only allowed to lower the
// follower's recorded log end.
func (l *Leader) FollowerFetched(x FollowerFetch) (assigned, startMoved bool) {
	f := l.find(x.Replica)
	if f == nil {
		return false, false
	}
	if x.BrokerEpoch < f.brokerEpoch && (x.BrokerEpoch >= 0 || x.Offset > f.endOffset) {
		return true, false
	}

	laggedSince := f.lagsSince()

	// Fetching alone does not make a follower caught up, or one that falls ever further behind would stay in the ISR.
	switch {
	case x.Offset >= x.LeaderEnd:
		f.caughtUpAt = x.Now
	case x.BrokerEpoch > f.brokerEpoch && !l.inMaximalISR(f.id):
		// The broker has restarted, so forget when it was last caught up. The high watermark waits for recently
		// caught-up replicas even outside the ISR, and must not wait for this one.
		f.caughtUpAt = never
	case x.Offset >= f.lastLeaderEnd && f.known:
		// Under steady appends, a follower may never ask for the very end of the log. This one has all that existed at
		// its previous fetch, so it was caught up as of that time.
		f.caughtUpAt = max(f.caughtUpAt, f.lastFetchAt)
	}

	l.ends.add(pastEnd{x.LeaderEnd, x.Now}, x.LagMax/lagSteps)
	l.ends.forget(l.isrEnd)
	f.completeUntil = min(l.ends.completeUntil(x.Offset), x.Now)
	f.pace = x.Pace

	// Writes wait only for members, so the time that a follower took to catch up does not count.
	member := l.inMaximalISR(f.id)
	if !member {
		f.meanWait = 0
	}
	if !member || !f.known || f.endOffset >= f.lastLeaderEnd {
		f.behindSince = max(x.Now, x.ReadAt)
	}
	if x.Offset > f.endOffset {
		f.noteWait(laggedSince, x.Now, x.LagMax) // before the next line, which records the time of this advance
		f.lateness.note(f.late(laggedSince, x.Now, x.LagMax), laggedSince, x.Now, x.LagMax)
		f.refusals = 0
	}

	if x.Offset > f.furthest || x.BrokerEpoch != f.brokerEpoch {
		f.furthest = x.Offset
	}

	startMoved = f.logStart != x.LogStart
	f.endOffset = x.Offset
	f.logStart = x.LogStart
	f.brokerEpoch = x.BrokerEpoch
	f.known = true
	f.lastLeaderEnd = x.LeaderEnd
	f.lastFetchAt = x.Now
	return true, startMoved
}

// FollowerCaughtUp records that a follower was caught up with the leader's log end at the given time. It is
// used for idle partitions, whose fetches are not passed to FollowerFetched one by one.
func (l *Leader) FollowerCaughtUp(id int32, at clock.Instant) {
	if f := l.find(id); f != nil && f.known {
		f.caughtUpAt = max(f.caughtUpAt, at)
	}
}

// Excuse records that the leader did not serve a follower during the interval [from, to], so that this time
// does not count as the follower's lag. If the follower's lag was within lagMax when the interval began, it is
// treated as caught up when the interval ended.
func (l *Leader) Excuse(id int32, from, to clock.Instant, lagMax time.Duration) {
	if f := l.find(id); f != nil && f.lagsSince() >= from.Add(-lagMax) {
		f.caughtUpAt = max(f.caughtUpAt, to)
		f.lateness.since = max(f.lateness.since, to)
	}
}

// OutOfSync lists the ISR members that lack a record which is older than replica.lag.time.max.ms, or that lack any
// record and have not fetched for that long. The lag in records does not matter.
//
// It also lists the members that are far slower than another follower, if the ISR can do without them; see slow.go.
func (l *Leader) OutOfSync(leaderEnd int64, lagMax time.Duration, now clock.Instant) []int32 {
	var out []int32
	for i := range l.followers {
		if l.outOfSync(&l.followers[i], leaderEnd, lagMax, now) {
			out = append(out, l.followers[i].id)
		}
	}
	return out
}

func (l *Leader) outOfSync(f *follower, leaderEnd int64, lagMax time.Duration, now clock.Instant) bool {
	// A follower that has the whole log holds nothing back, however long it has been silent. Any other gets exactly
	// lagMax: less would shrink the ISR in a pause that the operator allows, and more would block commits for longer.
	caughtUp := f.known && f.endOffset >= leaderEnd
	expired := !caughtUp && now.Sub(f.lagsSince()) > lagMax
	return l.inISR(f.id) && (expired || l.slow(f, leaderEnd, lagMax, now))
}

func (l *Leader) inISR(id int32) bool {
	for _, r := range l.reg.ISR {
		if r == id {
			return true
		}
	}
	return false
}

// InSync reports whether a broker is in the ISR that the controller has committed. Pending ISR changes do not
// count.
func (l *Leader) InSync(id int32) bool { return l.inISR(id) }

// KeepsUp reports whether the high watermark waits for a follower, or will do so after its fetch from the given offset.
// Throttling such a follower would stop all commits. ownEnd is as in AdvanceHighWatermark.
func (l *Leader) KeepsUp(id int32, offset, ownEnd int64, w ClusterView) bool {
	f := l.find(id)
	if f == nil {
		return false
	}
	catchesUp := f.known && offset >= f.lastLeaderEnd && f.eligible(w.Brokers)
	return l.inMaximalISR(id) || l.awaited(f, ownEnd, w) || catchesUp
}

// CanJoin reports whether a follower outside the ISR has all records that its members have in common. Usually those are
// the records below the high watermark. There are three exceptions:
//
//   - Below min.insync.replicas the high watermark stands still, while writes with acks=1 go on.
//   - On a new leader it may be below what the previous leader had committed, so the follower needs the start of this epoch.
//   - During a hold the follower could be elected at once, so it also needs the records that the hold has released.
func (l *Leader) CanJoin(id int32) bool {
	f := l.find(id)
	if f == nil || l.inMaximalISR(id) {
		return false
	}

	// The high watermark alone would admit a follower that lacks acknowledged records. The partition would then look
	// safe for a planned stop of the leader, and the follower's election would lose those records.
	return f.known && f.endOffset >= max(l.isrEnd, l.epochStart, l.hold.replicated)
}

// RequireLogStart lets a follower join the ISR only once its log start offset is at least offset. Otherwise a
// follower that was fenced during a DeleteRecords could be elected and serve the deleted records again.
func (l *Leader) RequireLogStart(offset int64) { l.logStart = max(l.logStart, offset) }

// LowWatermark returns the lowest log start offset among the replicas that are unfenced or in the maximal ISR.
// ownStart is the leader's log start. The result is -1 until all of them have reported theirs.
func (l *Leader) LowWatermark(ownStart int64, brokers Brokers) int64 {
	low := ownStart
	for i := range l.followers {
		f := &l.followers[i]
		if b := brokers.Standing(f.id); (b.Known && !b.Fenced) || l.inMaximalISR(f.id) {
			low = min(low, f.logStart)
		}
	}
	return low
}

// Racks looks up the racks of brokers.
type Racks interface {
	// Rack returns a broker's rack. ok is false if the broker cannot be reached through the listener that the
	// fetching consumer uses.
	Rack(id int32) (rack string, ok bool)
}

// NearestInRack returns the preferred read replica for a consumer in the rack (KIP-392). That is the leader if
// it is in the rack. Otherwise it is the most caught-up ISR member in the rack that has the offset, or the
// leader if there is none.
func (l *Leader) NearestInRack(rack string, offset int64, racks Racks) int32 {
	if own, ok := racks.Rack(l.self); rack == "" || (ok && own == rack) {
		return l.self
	}
	var best *follower
	for i := range l.followers {
		f := &l.followers[i]
		hasOffset := f.known && f.logStart <= offset && offset <= f.endOffset
		if !hasOffset || !l.inISR(f.id) {
			continue
		}
		if r, ok := racks.Rack(f.id); !ok || r != rack {
			continue
		}
		if best == nil || cmp.Or(cmp.Compare(f.endOffset, best.endOffset), cmp.Compare(f.caughtUpAt, best.caughtUpAt)) > 0 {
			best = f
		}
	}
	if best == nil {
		return l.self
	}
	return best.id
}
