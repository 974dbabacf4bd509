package partition

import (
	"slices"
	"time"

	"seedlog/clock"
)

// hold is the state of a leader that is about to be replaced as planned; see package handover. During a hold, a write
// with acks=1 is acknowledged only once every follower that could be elected has fetched it.
//
// For example, the log ends at 100 when the hold begins, and the followers are at 100 and 90. The next write gets
// offset 100. The hold is ready when the second follower reaches 100, and the write is acknowledged when both reach 101.
//
// The high watermark cannot serve for this. It stands still while the ISR is below min.insync.replicas, and waits for a
// slow follower for all of replica.lag.time.max.ms. Neither may block a write with acks=1.
type hold struct {
	active bool
	until  clock.Instant
	began  clock.Instant // the time of the first AdvanceHold
	// start is the high watermark at the beginning. An ISR member has that much even before its first fetch.
	start int64
	// mark is the log end at the beginning. The records below it may have been acknowledged without waiting.
	mark int64
	// replicated is the offset below which writes may be acknowledged. A follower has never reached it only if the
	// leader has stopped waiting for that follower, or if the follower is outside the ISR.
	replicated int64
}

// BeginHold begins a hold that lasts until the given time, and replaces any earlier one. logEnd must include every
// record that was appended without regard to the hold.
func (l *Leader) BeginHold(logEnd int64, until clock.Instant) {
	l.hold = hold{active: true, until: until, began: clock.Never, start: l.hw, mark: logEnd, replicated: l.hw}
}

// Holds reports whether a hold has begun, and AdvanceHold has not ended it.
func (l *Leader) Holds() bool { return l.hold.active }

// AdvanceHold notes the followers' progress, or ends the hold if its time is over. It reports whether the result of
// Released may have changed. ownEnd is as in AdvanceHighWatermark.
func (l *Leader) AdvanceHold(ownEnd int64, w ClusterView) (changed bool) {
	if w.Now >= l.hold.until {
		l.hold = hold{}
		return true
	}

	l.hold.began = min(l.hold.began, w.Now)
	least := ownEnd
	for i := range l.followers {
		f := &l.followers[i]
		counts := l.electable(f, w.Brokers) || l.awaited(f, ownEnd, w)
		// A follower that has never had the released records was skipped. One whose end has only gone back was not, because a
		// fetch on its old connection can arrive after a later one.
		end := l.heldEnd(f)
		skipped := max(end, f.furthest) < l.hold.replicated
		if counts && (!skipped || l.aboutToJoin(f, ownEnd, w)) {
			least = min(least, end)
		}
	}
	changed = least > l.hold.replicated
	l.hold.replicated = max(l.hold.replicated, least)
	return changed
}

// aboutToJoin reports whether a follower outside the ISR has reached the log end during the hold. The hold then waits for it
// again. It needs the released records to join, and steady writes with acks=1 would otherwise keep those ahead of it.
func (l *Leader) aboutToJoin(f *follower, ownEnd int64, w ClusterView) bool {
	caughtUp := f.caughtUpAt > l.hold.began && f.endOffset >= l.hold.mark
	return caughtUp && !l.inMaximalISR(f.id) && l.awaited(f, ownEnd, w)
}

// electable reports whether the controller could elect a follower after a hold. Below min.insync.replicas, any running
// follower with the committed records may be in the ELR. The leader cannot be sure, because the controller's responses
// do not show that list.
func (l *Leader) electable(f *follower, brokers Brokers) bool {
	if l.inMaximalISR(f.id) {
		return true
	}
	b := brokers.Standing(f.id)
	running := b.Known && !b.Fenced && !b.ShuttingDown
	return l.belowMinimum && running && !b.DirLost && l.heldEnd(f) >= l.hw
}

// heldEnd returns how much of the log a follower is known to have.
func (l *Leader) heldEnd(f *follower) int64 {
	if !f.known {
		return l.hold.start
	}
	return f.endOffset
}

// Released reports whether a write with acks=1 that ends at the given offset may be acknowledged.
func (l *Leader) Released(end int64) bool { return !l.hold.active || end <= l.hold.replicated }

// HoldReady reports whether the followers have every record that was acknowledged before the hold.
func (l *Leader) HoldReady() bool { return l.Released(l.hold.mark) }

// NextISRReady is like HoldReady, but considers only the members of the ISR that Propose would return for the same arguments.
// The end of a reassignment elects one of those, so it need not wait for a follower that leaves with the same change.
func (l *Leader) NextISRReady(leaderEnd int64, lagMax time.Duration, brokers Brokers, now clock.Instant) bool {
	if l.HoldReady() {
		return true
	}
	for i := range l.followers {
		f := &l.followers[i]
		stays := l.inISR(f.id) && !l.outOfSync(f, leaderEnd, lagMax, now)
		if (stays || l.Joins(f.id, brokers)) && l.heldEnd(f) < l.hold.mark {
			return false
		}
	}
	return true
}

// SkipLaggards makes the hold ready without the followers that are still behind, so that they no longer delay writes.
// It returns those of them that are in the maximal ISR. The caller must then call AdvanceHold.
func (l *Leader) SkipLaggards() (behind []int32) {
	if l.HoldReady() {
		return nil
	}
	for i := range l.followers {
		if f := &l.followers[i]; l.inMaximalISR(f.id) && l.heldEnd(f) < l.hold.mark {
			behind = append(behind, f.id)
		}
	}
	l.hold.replicated = l.hold.mark
	return behind
}

// SkipFollowers releases the writes that wait only for the given followers, which the controller will not elect. It does nothing
// unless another follower could be elected. The caller must then call AdvanceHold.
func (l *Leader) SkipFollowers(ids []int32, brokers Brokers) {
	var ends []int64
	for i := range l.followers {
		if f := &l.followers[i]; l.electable(f, brokers) && !slices.Contains(ids, f.id) {
			ends = append(ends, l.heldEnd(f))
		}
	}
	if l.hold.active && len(ends) > 0 {
		l.hold.replicated = max(l.hold.replicated, slices.Min(ends))
	}
}

// AcknowledgesAlone records that a write with acks=1 or acks=0 is about to be appended.
func (l *Leader) AcknowledgesAlone() { l.acksAlone = true }

// Successor is a follower that the controller may elect after a hold.
type Successor struct {
	ID int32
	// End is how much of the log the follower is known to have.
	End int64
	// Behind is set if the follower lacks records from before the hold, or records that the hold has released.
	Behind bool
	// Loses is set if those may include acknowledged records. Producers with acks=all would only send theirs again.
	Loses bool
	// InISR is set if the controller has accepted the follower into the ISR. It may be unable to elect any other.
	InISR bool
}

// Successors returns the followers that could be elected, or nil without a hold.
func (l *Leader) Successors(brokers Brokers) (list []Successor) {
	if !l.hold.active {
		return nil
	}
	for i := range l.followers {
		f := &l.followers[i]
		if !l.electable(f, brokers) {
			continue
		}

		// This leader does not know how the records of earlier epochs were acknowledged.
		end := l.heldEnd(f)
		behind := end < max(l.hold.mark, l.hold.replicated)
		loses := behind && (l.acksAlone || end < l.epochStart)
		list = append(list, Successor{ID: f.id, End: end, Behind: behind, Loses: loses, InISR: l.inISR(f.id)})
	}
	return list
}
