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

// Leader is the state of the replica that leads a partition, for one leader epoch. It decides the high watermark, and
// proposes changes of the in-sync replica set (ISR).
//
// The records below the high watermark are committed: consumers may read them, and producers with acks=all get their
// acknowledgements. They must survive a change of leader, but one slow follower must not stop all commits. The leader
// therefore waits only for the ISR, and the controller elects from the ISR. The difficulty is that the controller
// stores the ISR, and the leader learns of each change late.
//
// # Invariant
//
// Every replica that the controller may elect without an unclean election has all records below the high watermark.
//
//	maximal ISR    = the ISR that the controller has committed ∪ the ISR that this leader has proposed
//	high watermark = the lowest log end among the maximal ISR and the followers that are about to join it
//
// The two ISRs differ only while an AlterPartition request is pending. The leader does not know which of them the
// controller has, so the high watermark waits for both. It never decreases.
//
// The high watermark also stands still while the ISR is smaller than [MinInSync]. The controller relies on that when it
// keeps the replicas that leave such an ISR electable, as eligible leader replicas (ELR).
//
// # Steps
//
//  1. A follower fetches from offset N, which proves that it has all records below N. [Leader.FollowerFetched] records
//     N, and the follower's lag (see [endHistory]). A new leader knows no follower's log end, and commits nothing more
//     until each follower in the ISR has fetched in its epoch or has left the ISR.
//  2. [Leader.AdvanceHighWatermark] takes the minimum. Package replica calls it after appends, syncs, followers'
//     fetches and ISR changes, and then wakes the waiting requests.
//  3. [Leader.Propose] removes the members that hold the others up ([Leader.OutOfSync]), and adds the followers
//     that have as much as the members ([Leader.Joins]). A follower that is added counts from this moment, before the
//     request is sent. A follower that is removed still counts. Only one proposal is pending at a time.
//  4. The proposal ends when the controller accepts it or certainly has not applied it ([Leader.Answered]), or when
//     newer metadata arrives ([Leader.Update]). After any other error or a timeout it stays pending, because the
//     controller may have applied it. The leader then waits for the metadata, or sends the same proposal again.
//
// # Example
//
// Broker 1 leads, its log ends at 110, and min.insync.replicas is 2.
//
//	event                                  end of 2  end of 3  ISR    proposed  high watermark
//	both followers have fetched            110       100       1,2,3            100
//	3 has lagged for too long              110       100       1,2,3  1,2       100  (3 may still be elected)
//	the controller accepts                 110       100       1,2              110
//	3 fetches from 110                     110       110       1,2    1,2,3     110
//	1 appends ten records, 2 fetches them  120       110       1,2    1,2,3     110  (3 may be electable already)
//	3 fetches from 120                     120       120       1,2    1,2,3     120
//
// # Files
//
//   - leader.go, followers.go, lag.go, slow.go and proposal.go have the decisions.
//   - node/api/01_fetch_replica.go reports each follower's fetch.
//   - node/replica/role.go creates the Leader. core.go, leading.go and proposer.go there call it under the partition's mutex.
//   - node/replica/isr.go sends the proposals, and node/controller/isr.go checks them.
//
// See docs/decisions/0013-acks-all-below-min-isr.md and docs/decisions/0009-reassignments-and-eligible-replicas.md.
type Leader struct {
	self       int32
	reg        Registration
	pending    *Proposal // the ISR change that was proposed to the controller and has no known outcome yet, or nil
	followers  []follower
	epochStart int64
	logStart   int64 // the lowest log start offset with which a follower may join the ISR; see RequireLogStart
	hw         int64
	// isrEnd is where the high watermark would be if it did not stand still below min.insync.replicas.
	isrEnd       int64
	belowMinimum bool
	required     int // the ISR size that acks=all requires, as of the last AdvanceHighWatermark
	ends         endHistory
	hold         hold
	// acksAlone is set once this leader has accepted a write that it may acknowledge without its followers.
	acksAlone bool
}

// follower is what the leader learned from a replica's fetches in this leader epoch.
type follower struct {
	id          int32
	endOffset   int64
	furthest    int64 // the highest endOffset in this brokerEpoch
	logStart    int64 // -1 while it is not known
	brokerEpoch int64 // the broker epoch in the follower's last fetch; -1 if the follower was not registered
	known       bool
	// caughtUpAt is the time of the last response that has brought the follower to the log end.
	caughtUpAt clock.Instant
	// completeUntil is the time until which the follower has all records, even if it never reaches the log end.
	completeUntil clock.Instant
	// The leader's log end at the follower's previous fetch, and the time of that fetch. A follower that reaches
	// this offset counts as caught up at that time.
	lastLeaderEnd int64
	lastFetchAt   clock.Instant
	lateness      lateness      // see slow.go
	pace          time.Duration // see FollowerFetch.Pace
	behindSince   clock.Instant // the first fetch after the last one from the log end
	meanWait      time.Duration // see noteWait
	// refusals counts how often the controller has refused to add the follower since it last advanced, as for a full disk.
	refusals int
}

// NewLeader returns the state of a new leader, whose epoch starts at logEnd. hw is the replica's current high
// watermark. The followers' positions start unknown, because fetches from earlier epochs do not count.
func NewLeader(self int32, reg Registration, logEnd, hw int64, now clock.Instant) *Leader {
	l := &Leader{self: self, reg: reg, epochStart: logEnd, hw: hw, isrEnd: hw}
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

		f := follower{id: id, logStart: -1, brokerEpoch: -1, caughtUpAt: never, completeUntil: never, lastFetchAt: now}
		if i := slices.IndexFunc(old, func(o follower) bool { return o.id == id }); i >= 0 {
			f = old[i]
		}

		// A new ISR member gets the whole of replica.lag.time.max.ms to catch up. Otherwise a new leader would find all
		// followers lagging before they had a chance to fetch.
		if f.caughtUpAt == never && l.inISR(id) {
			f.caughtUpAt = now
		}
		if l.inISR(id) {
			f.refusals = 0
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

	// The metadata may lag several changes behind the AlterPartition responses. Going back to an older ISR could stop
	// the high watermark from waiting for a member that the controller may elect.
	if reg.LeaderEpoch != l.reg.LeaderEpoch || reg.PartitionEpoch <= l.reg.PartitionEpoch {
		return false
	}

	// The pending proposal names an older partition epoch, so the controller has either applied it or will never do so.
	// If it stayed pending, it would block all further proposals.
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

// ClusterView holds the broker-wide inputs of [Leader.AdvanceHighWatermark].
type ClusterView struct {
	Brokers Brokers
	LagMax  time.Duration // replica.lag.time.max.ms
	Now     clock.Instant
}

// AdvanceHighWatermark raises the high watermark to the lowest end offset among the maximal ISR and the
// followers that are about to join it, unless the ISR is too small for acks=all. It returns the high watermark
// and whether it moved. ownEnd is the leader's log end, or its synced end with flush.messages=1.
func (l *Leader) AdvanceHighWatermark(ownEnd int64, minInSync int, w ClusterView) (int64, bool) {
	l.required = l.minInSync(minInSync)
	l.belowMinimum = len(l.reg.ISR) < l.required
	least := ownEnd
	for i := range l.followers {
		f := &l.followers[i]
		switch {
		case l.inMaximalISR(f.id):
			// This member may have nothing beyond the current high watermark, and it may be elected.
			if !f.known {
				return l.hw, false
			}
			least = min(least, f.endOffset)
		case l.awaited(f, ownEnd, w):
			least = min(least, f.endOffset)
		}
	}
	l.isrEnd = max(l.isrEnd, least)

	// A record that was committed now would have fewer copies than min.insync.replicas. The members of the ELR would
	// lack it too, although the controller may elect them.
	if l.belowMinimum {
		return l.hw, false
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
//
// A lag within the limit is not enough for this wait. All commits would stop until the follower had copied up to
// replica.lag.time.max.ms of records.
//
// The wait must not undo a removal, so it leaves out a follower that stays late, unless the ISR needs it.
func (l *Leader) awaited(f *follower, ownEnd int64, w ClusterView) bool {
	tooSlow := f.lateness.exceeds(w.LagMax) && l.sparesSlow(len(l.reg.ISR))
	recent := w.Now.Sub(f.caughtUpAt) <= w.LagMax && !tooSlow
	keepsUp := f.endOffset >= ownEnd || recent

	// A follower that cannot join, for example because its broker is fenced, would only delay commits.
	keepsUp = keepsUp && f.refusals == 0
	return f.known && keepsUp && f.eligible(w.Brokers)
}

// Complete reports whether every replica is in the ISR.
func (l *Leader) Complete() bool { return len(l.reg.ISR) == len(l.reg.Replicas) }

// inMaximalISR reports whether the controller may have the broker in its ISR, and so may elect it. That includes a
// member whose removal is only proposed, because the controller may refuse. It also includes a proposed addition,
// because the controller may have accepted that already.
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
// so in Kafka a reassignment can block writes. Without any cap, a partition with fewer replicas than the setting could
// never commit.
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

// The simulator evaluates these assertions where a leader's state changes. Each returns nil if
// the rule holds.

// AssertCommitted checks a high watermark that has just advanced.
func (l *Leader) AssertCommitted(minInSync int) error {
	if len(l.reg.ISR) < min(minInSync, len(l.reg.Replicas)-l.reg.Adding) {
		return fmt.Errorf("the high watermark advanced to %d with the ISR %v and min.insync.replicas=%d", l.hw, l.reg.ISR, minInSync)
	}
	for _, f := range l.followers {
		counts := slices.Contains(l.reg.ISR, f.id) || (l.pending != nil && l.pending.includes(f.id))
		if counts && (!f.known || f.endOffset < l.hw) {
			return fmt.Errorf("the high watermark advanced to %d, but broker %d has fetched up to %d in this epoch", l.hw, f.id, f.endOffset)
		}
	}
	return nil
}

// AssertProposal checks the replicas that a new proposal adds to or removes from the ISR.
func (l *Leader) AssertProposal(p Proposal, w ClusterView) error {
	for _, f := range l.followers {
		was := l.inISR(f.id)
		will := p.includes(f.id)
		b := w.Brokers.Standing(f.id)
		switch {
		case was == will:
		case was:
			lag := w.Now.Sub(f.lagsSince())
			spared := len(p.ISR) >= max(l.required, 2) && f.lateness.exceeds(w.LagMax)
			if lag <= w.LagMax && !spared {
				return fmt.Errorf("broker %d is to leave the ISR %v after a lag of only %v", f.id, l.reg.ISR, lag)
			}
		case f.endOffset < max(l.hw, l.epochStart):
			return fmt.Errorf("broker %d is to join the ISR at %d; the high watermark is %d and the epoch starts at %d", f.id, f.endOffset, l.hw, l.epochStart)
		case b != BrokerState{Known: true, Epoch: f.brokerEpoch}:
			return fmt.Errorf("broker %d is to join the ISR with broker epoch %d; the metadata says %+v", f.id, f.brokerEpoch, b)
		}
	}
	return nil
}

// ProposeHandOver returns a proposal that asks the controller to elect another leader and leaves the ISR
// unchanged. It returns false while another proposal is pending, or if no other replica is in sync.
func (l *Leader) ProposeHandOver(ownEpoch int64) (Proposal, bool) {
	if l.pending != nil || len(l.reg.ISR) < 2 {
		return Proposal{}, false
	}
	p := Proposal{LeaderEpoch: l.reg.LeaderEpoch, PartitionEpoch: l.reg.PartitionEpoch, HandOver: true}
	for _, id := range l.reg.ISR {
		m := Member{id, ownEpoch}
		if f := l.find(id); f != nil {
			m.BrokerEpoch = f.brokerEpoch
		}
		p.ISR = append(p.ISR, m)
	}
	l.pending = &p
	return p, true
}
