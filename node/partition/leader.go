package partition

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"seedlog/clock"
)

// Errors that a Leader returns. They are wrapped in a message that gives the leader epochs or replica counts
// involved.
var (
	// ErrFencedLeaderEpoch means that the request's leader epoch is older than the broker's.
	ErrFencedLeaderEpoch = errors.New("fenced leader epoch")
	// ErrUnknownLeaderEpoch means that the request's leader epoch is newer than the broker's.
	ErrUnknownLeaderEpoch = errors.New("unknown leader epoch")
	// ErrNotEnoughReplicas means that the ISR is too small for an acks=all append.
	ErrNotEnoughReplicas = errors.New("not enough in-sync replicas")
)

// Registration is a partition's state in the metadata.
type Registration struct {
	Leader         int32
	LeaderEpoch    int32
	PartitionEpoch int32
	Replicas       []int32
	ISR            []int32
	// Recovering is set after an unclean election, until the leader reports that it has recovered.
	Recovering bool
	// Adding is how many of Replicas a reassignment is adding. Those replicas are left out when the required ISR
	// size is computed; see MinInSync.
	//
	// Adding must be 0 unless the ELR is known to be empty. The controllers of Kafka and of earlier releases count
	// all replicas, so they may consider the ISR too small when this leader does not. They then keep replicas in
	// the ELR, which is safe only while the high watermark stands still.
	Adding int
}

// Leader is the state of the replica that leads a partition, for one leader epoch.
type Leader struct {
	self       int32
	reg        Registration
	pending    *Proposal // the ISR change that was proposed to the controller and has no known outcome yet, or nil
	followers  []follower
	epochStart int64
	logStart   int64 // the lowest log start offset with which a follower may join the ISR; see RequireLogStart
	hw         int64
	hold       hold
}

// follower is what the leader learned from a replica's fetches in this leader epoch.
type follower struct {
	id          int32
	endOffset   int64
	logStart    int64 // -1 while it is not known
	brokerEpoch int64 // the broker epoch in the follower's last fetch; -1 if the follower was not registered
	known       bool
	caughtUpAt  clock.Instant
	// The leader's log end at the follower's previous fetch, and the time of that fetch. A follower that reaches
	// this offset counts as caught up at that time.
	lastLeaderEnd int64
	lastFetchAt   clock.Instant
}

// NewLeader returns the state of a new leader, whose epoch starts at logEnd. hw is the replica's current high
// watermark. The followers' positions start unknown, because fetches from earlier epochs do not count.
func NewLeader(self int32, reg Registration, logEnd, hw int64, now clock.Instant) *Leader {
	l := &Leader{self: self, reg: reg, epochStart: logEnd, hw: hw}
	l.setFollowers(now)
	return l
}

func (l *Leader) setFollowers(now clock.Instant) {
	old := l.followers
	l.followers = nil
	for _, id := range l.reg.Replicas {
		if id == l.self {
			continue
		}
		f := follower{id: id, logStart: -1, brokerEpoch: -1, caughtUpAt: never, lastFetchAt: now}
		if i := slices.IndexFunc(old, func(o follower) bool { return o.id == id }); i >= 0 {
			f = old[i]
		}
		if f.caughtUpAt == never && l.inISR(id) {
			f.caughtUpAt = now // give a new ISR member the whole of replica.lag.time.max.ms to catch up
		}
		l.followers = append(l.followers, f)
	}
}

// Update applies newer replicas or a newer ISR within the same leader epoch, and clears the pending ISR
// proposal.
//
// If reg is not newer, Update returns false and keeps the proposal. That matters because each change arrives
// twice, in the AlterPartition response and in the metadata, and a new proposal may have been made in between.
// Only the metadata carries reg.Adding, so that field is applied even if the partition epoch is unchanged.
func (l *Leader) Update(reg Registration, now clock.Instant) bool {
	if reg.LeaderEpoch == l.reg.LeaderEpoch && reg.PartitionEpoch == l.reg.PartitionEpoch && reg.Adding != l.reg.Adding {
		l.reg.Adding = reg.Adding
		return true
	}
	if reg.LeaderEpoch != l.reg.LeaderEpoch || reg.PartitionEpoch <= l.reg.PartitionEpoch {
		return false
	}
	l.reg = reg
	l.pending = nil
	l.setFollowers(now)
	return true
}

// LeaderEpoch is the epoch of this leadership.
func (l *Leader) LeaderEpoch() int32 { return l.reg.LeaderEpoch }

// Registration is the metadata that the leadership is based on.
func (l *Leader) Registration() Registration { return l.reg }

// EpochStart is the log end with which the epoch began.
func (l *Leader) EpochStart() int64 { return l.epochStart }

// HighWatermark is the offset below which everything is committed.
func (l *Leader) HighWatermark() int64 { return l.hw }

// MaximalISR returns the union of the committed ISR and the proposed one.
func (l *Leader) MaximalISR() []int32 {
	both := slices.Clone(l.reg.ISR)
	for _, id := range l.reg.Replicas {
		if l.inMaximalISR(id) && !slices.Contains(both, id) {
			both = append(both, id)
		}
	}
	return both
}

// never is the caughtUpAt of a follower that has not caught up yet. It precedes every real instant.
const never = clock.Instant(-1 << 62)

// Surroundings holds the broker-wide inputs of [Leader.AdvanceHighWatermark].
type Surroundings struct {
	Brokers Brokers
	LagMax  time.Duration // replica.lag.time.max.ms
	Now     clock.Instant
}

// AdvanceHighWatermark raises the high watermark to the lowest end offset among the maximal ISR and the
// followers that are about to join it, unless the ISR is too small for acks=all. It returns the high watermark
// and whether it moved. ownEnd is the leader's log end, or its synced end with flush.messages=1.
func (l *Leader) AdvanceHighWatermark(ownEnd int64, minInSync int, w Surroundings) (int64, bool) {
	if len(l.reg.ISR) < l.minInSync(minInSync) {
		return l.hw, false
	}
	least := ownEnd
	for i := range l.followers {
		f := &l.followers[i]
		switch {
		case l.inMaximalISR(f.id):
			if !f.known {
				return l.hw, false
			}
			least = min(least, f.endOffset)
		case l.awaited(f, ownEnd, w):
			least = min(least, f.endOffset)
		}
	}
	if least <= l.hw {
		return l.hw, false
	}
	l.hw = least
	return l.hw, true
}

// awaited reports whether the high watermark must wait for f, a follower outside the ISR. The answer is yes if
// f keeps up and is eligible for the ISR. A follower must reach the high watermark to join the ISR, and
// without this wait, steady appends could keep the high watermark ahead of it forever.
func (l *Leader) awaited(f *follower, ownEnd int64, w Surroundings) bool {
	keepsUp := f.endOffset >= ownEnd || w.Now.Sub(f.caughtUpAt) <= w.LagMax
	return f.known && keepsUp && f.eligible(w.Brokers)
}

// Complete reports whether every replica is in the ISR.
func (l *Leader) Complete() bool { return len(l.reg.ISR) == len(l.reg.Replicas) }

func (l *Leader) inMaximalISR(id int32) bool {
	return slices.Contains(l.reg.ISR, id) || (l.pending != nil && l.pending.includes(id))
}

// minInSync returns the ISR size that acks=all requires, given the configured min.insync.replicas; see
// [MinInSync].
func (l *Leader) minInSync(configured int) int {
	return MinInSync(configured, len(l.reg.Replicas), l.reg.Adding)
}

// MinInSync returns the ISR size that acks=all requires: the configured min.insync.replicas, capped at the
// number of replicas excluding those that a reassignment is adding. Kafka includes the replicas being added,
// so in Kafka a reassignment can block writes.
func MinInSync(configured, replicas, adding int) int { return min(configured, max(replicas-adding, 1)) }

// CheckEpoch checks a request's leader epoch against this leader's. An epoch of -1 always passes.
func (l *Leader) CheckEpoch(current int32) error { return CheckEpoch(current, l.reg.LeaderEpoch) }

// CheckEpoch checks a request's leader epoch against the known one. An epoch of -1 always passes.
func CheckEpoch(current, known int32) error {
	switch {
	case current == -1 || current == known:
		return nil
	case current < known:
		return fmt.Errorf("%w: request has %d, partition is at %d", ErrFencedLeaderEpoch, current, known)
	default:
		return fmt.Errorf("%w: request has %d, partition is at %d", ErrUnknownLeaderEpoch, current, known)
	}
}

// CheckMinInSync returns ErrNotEnoughReplicas if the ISR is too small for an acks=all append. Its argument is
// min.insync.replicas.
func (l *Leader) CheckMinInSync(configured int) error {
	if need := l.minInSync(configured); len(l.reg.ISR) < need {
		return fmt.Errorf("%w: %d in sync, %d required", ErrNotEnoughReplicas, len(l.reg.ISR), need)
	}
	return nil
}

// CommittedAndEnough takes the end offset of an acks=all append and min.insync.replicas, and reports whether
// the append is committed. If it is, but the ISR has since become too small, err is ErrNotEnoughReplicas. As
// in Kafka, an uncommitted append keeps waiting while the ISR is too small, because replicas may rejoin.
func (l *Leader) CommittedAndEnough(required int64, configured int) (done bool, err error) {
	if l.hw < required {
		return false, nil
	}
	return true, l.CheckMinInSync(configured)
}
