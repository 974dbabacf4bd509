package replica

import (
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/partition"
)

const (
	// drainMax is how long a stop may wait for followers that lack acknowledged records. With the controlled shutdown, that
	// stays within the three minutes that the shipped deployments allow.
	drainMax  = task.Timeout(90 * time.Second)
	drainPoll = 50 * time.Millisecond
)

// drain decides when a stopping broker may ask the controller to move its leaderships. It may as soon as each partition has
// one successor with all acknowledged records. The heartbeat names the followers that lack some, and the controller elects
// those last.
//
// Under sustained load, all followers of a partition can be many seconds behind. The hold then slows the producers down, so
// the followers catch up if the broker stays. The leader does not judge whether such a follower has failed, because on a slow
// link one response can take very long. The controller fences a failed follower, which ends the wait.
//
// The decision can become outdated if several brokers stop together: the one good successor may leave first, or this
// broker may be elected in its place. So each heartbeat decides anew, and the controller does not act on a heartbeat that
// predates another broker's departure.
type drain struct {
	env         *brokerEnv
	catalog     *catalog
	holdsExpire clock.Instant
	until       task.Int64 // the clock.Instant at which to give up
	warned      task.Bool
}

// drainState is the result of a review.
type drainState struct {
	avoid  []int32 // the brokers that the controller should elect last
	losing bool    // they may lack acknowledged records
	// atRisk counts the partitions that would lose acknowledged records even so. progress is the sum of their followers' log ends.
	atRisk   int
	progress int64
	waits    bool // some are at risk, and the drain has not given up
}

// review adjusts the holds to the followers' progress. It warns if it gives up on a partition.
func (d *drain) review(now clock.Instant) drainState {
	partitions := d.catalog.all()
	losing, behind, _ := laggards(partitions)
	if len(losing) == 0 {
		return drainState{avoid: behind} // such a follower would only make producers with acks=all send their records again
	}

	givesUp := now >= clock.Instant(d.until.Load())
	state := drainState{avoid: losing, losing: true}

	// The heartbeat has one list for all partitions, so a successor must not be losing in any of them.
	avoided := func(s partition.Successor) bool { return slices.Contains(losing, s.ID) }
	// A follower that is only about to join does not count: the controller would still elect a member that lacks records.
	usable := func(s partition.Successor) bool { return s.InISR && !s.Loses && !avoided(s) }
	for _, p := range partitions {
		successors := p.Hold.successors()
		safe := slices.ContainsFunc(successors, usable)
		if safe && slices.ContainsFunc(successors, avoided) {
			p.Hold.skipFollowers(losing, now)
		}
		if safe || !slices.ContainsFunc(successors, loses) {
			continue
		}

		state.atRisk++
		for _, s := range successors {
			state.progress += s.End
		}
		if givesUp {
			p.Hold.skipLaggards()
		} else if p.Hold.ready() { // the hold has skipped a follower that is now needed
			p.Hold.begin(d.holdsExpire)
		}
	}

	if state.atRisk > 0 && givesUp && !d.warned.Load() {
		d.warned.Store(true)
		d.env.emit(followersBehind{partitions: state.atRisk, brokers: losing})
	}
	state.waits = state.atRisk > 0 && !givesUp
	return state
}

// await waits until no partition is at risk, or the drain gives up.
//
// Without a controller, no failed follower is fenced. So await returns false if the followers then make no progress either.
// The broker must stop as the leader, because a controller that returned just then would elect such a follower.
func (d *drain) await(t *task.T, hasController func() bool) (mayHandOver bool) {
	// Producers send their next writes as soon as the held ones are released. A write that is under way at the election may
	// be stored twice, so let those pass first.
	if state := d.review(t.Now()); len(state.avoid) > 0 {
		t.Sleep(t.Now().Add(drainPoll))
	}

	var progress int64
	progressAt := t.Now()
	for state := d.review(t.Now()); state.waits; state = d.review(t.Now()) {
		if state.progress != progress {
			progress = state.progress
			progressAt = t.Now()
		}

		stalled := t.Now().Sub(progressAt) >= d.env.config().OutageTime()
		if stalled && !hasController() {
			d.env.emit(followersBehind{partitions: state.atRisk, brokers: state.avoid})
			return false
		}
		if !t.Sleep(t.Now().Add(drainPoll)) {
			d.until.Store(int64(t.Now()))
		}
	}
	return true
}
