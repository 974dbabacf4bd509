package replica

// This file connects a partition to the hold of its partition.Leader.

import (
	"slices"

	"seedlog/clock"
	"seedlog/node/partition"
)

// HeldUntil returns the end of the last hold, or 0 if there has been none. If a write with acks=1 was appended before
// that time, its response must wait until it is [Partition.Released], or until that time.
//
// Call HeldUntil after the append. A hold that begins later then counts the write among the records that the followers
// must fetch.
func (p *Partition) HeldUntil() clock.Instant {
	return clock.Instant(max(p.heldUntil.Load(), p.env.heldUntil.Load()))
}

// Released reports whether a write with acks=1 that ends at the given offset may be acknowledged during a hold.
// If this broker no longer leads in the write's epoch, the result is true with an error.
func (p *Partition) Released(end int64, epoch int32) (bool, error) {
	if err := p.log.Err(); err != nil {
		return true, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.checkStillLeads(epoch); err != nil {
		return true, err
	}
	return p.leader.Released(end), nil
}

// beginHold begins a hold that lasts until the given time. If this replica becomes the leader before then, or gets a new
// leader epoch, the hold applies to that leadership too.
func (p *Partition) beginHold(until clock.Instant) {
	p.mu.Lock()
	// Store the time before reading the log end. An append then either sees the time, or is below that log end.
	p.heldUntil.Store(int64(max(until, p.HeldUntil())))
	p.holdSpent = false
	if p.leader != nil {
		p.leader.BeginHold(p.log.Offsets().Next, p.HeldUntil())
	}
	p.mu.Unlock()
	p.advanceHighWatermark()
}

// resumeHold applies a hold to a leader epoch that has just begun at the given offset. If the leadership has moved
// away and back since the hold began, only a stop of the broker is still ahead. The caller holds mu.
func (p *Partition) resumeHold(start int64, now clock.Instant) {
	until := p.HeldUntil()
	if p.holdSpent {
		until = clock.Instant(p.env.heldUntil.Load())
	}
	if now < until {
		p.leader.BeginHold(start, until)
	}
}

func (p *Partition) holdReady() bool {
	if p.log.Err() != nil {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leader == nil || p.leader.HoldReady()
}

// successors returns the followers that could be elected, if this broker leads and a hold lasts.
func (p *Partition) successors() []partition.Successor {
	if p.log.Err() != nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.leader == nil || p.closed {
		return nil
	}
	return p.leader.Successors(p.brokerStates())
}

// skipLaggards stops holding writes for the followers that have not caught up.
func (p *Partition) skipLaggards() { p.loosenHold(func() { p.leader.SkipLaggards() }) }

// skipFollowers stops holding writes for the given followers, if there is another successor. The elections of a stop pass
// those followers over, but an announced election may still choose them.
func (p *Partition) skipFollowers(ids []int32, now clock.Instant) {
	p.loosenHold(func() { p.leader.SkipFollowers(p.announced.passedOver(ids, now), p.brokerStates()) })
}

// announcement is an election that the controller has announced with a notice, or that ends a reassignment.
type announcement struct {
	until  clock.Instant // when the election can no longer happen
	behind []int32       // the followers that the answer to the notice has named
}

// passedOver returns those of the given followers that the announced election does not take for up to date.
func (a announcement) passedOver(ids []int32, now clock.Instant) []int32 {
	if now >= a.until {
		return ids
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return !slices.Contains(a.behind, id) })
}

func (p *Partition) setAnnounced(a announcement) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.announced = a
}

func (p *Partition) loosenHold(change func()) {
	p.mu.Lock()
	if p.leader != nil {
		change()
	}
	p.mu.Unlock()

	if !p.advanceHighWatermark() {
		p.notifyWaiters()
	}
}

// advanceHold notes the followers' progress during a hold, and reports whether writes may have been released. The
// caller holds mu.
func (p *Partition) advanceHold() bool {
	if p.leader == nil || !p.leader.Holds() {
		return false
	}
	w := p.clusterView()
	w.Now = p.env.rt.Now()
	return p.leader.AdvanceHold(p.ownEnd(), w)
}

// mayEndReassignment reports whether the next ISR change adds a follower, and leaves no new replica outside the ISR,
// while a reassignment is removing this leader. The controller may then elect another leader. The caller holds mu.
func (p *Partition) mayEndReassignment() bool {
	state := p.brokers.state
	if state == nil || !slices.Contains(state.RemovingReplicas, p.env.self) {
		return false
	}
	joins := func(id int32) bool { return p.leader.Joins(id, p.brokerStates()) }
	copying := func(id int32) bool { return !p.leader.InSync(id) && !joins(id) }
	return slices.ContainsFunc(state.Replicas, joins) && !slices.ContainsFunc(state.AddingReplicas, copying)
}

// holdLasts reports whether a hold leaves enough time for a decision of the controller. The hold of a stop does not count,
// because it skips followers that the end of a reassignment may elect. The caller holds mu.
func (p *Partition) holdLasts(now clock.Instant) bool {
	return p.leader.Holds() && p.announced.until.Sub(now) > holdMax.In(p.env.rt)/2
}

// needsHold reports whether a hold must begin before the next ISR change.
func (p *Partition) needsHold(now clock.Instant) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leader != nil && p.mayEndReassignment() && !p.holdLasts(now)
}
