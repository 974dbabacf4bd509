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
	catalog     *catalog
	until       clock.Instant // when to give up
	holdsExpire clock.Instant
}

// review adjusts the holds to the followers' progress. It returns the brokers that the controller should elect last, and how
// many partitions would lose acknowledged records even so.
func (d *drain) review(now clock.Instant) (avoid []int32, atRisk int) {
	partitions := d.catalog.all()
	losing, behind, _ := laggards(partitions)
	if len(losing) == 0 {
		return behind, 0 // such a follower would only make producers with acks=all send their records again
	}

	// The heartbeat has one list for all partitions, so a successor must not be losing in any of them.
	usable := func(s partition.Successor) bool { return !s.Loses && !slices.Contains(losing, s.ID) }
	for _, p := range partitions {
		successors := p.successors()
		if !slices.ContainsFunc(successors, loses) {
			continue
		}

		safe := slices.ContainsFunc(successors, usable)
		if !safe {
			atRisk++
		}
		if safe || now >= d.until {
			p.skipLaggards()
		} else if p.holdReady() { // the hold has skipped a follower that is now needed
			p.beginHold(d.holdsExpire)
		}
	}
	return losing, atRisk
}

// await waits until no partition is at risk, and warns if it must give up. Without a controller, nobody is fenced or
// elected, so that ends the wait too.
func (d *drain) await(t *task.T, env *brokerEnv, hasController func() bool) {
	for {
		losing, atRisk := d.review(t.Now())
		if atRisk == 0 {
			return
		}
		if t.Now() >= d.until || !hasController() || !t.Sleep(t.Now().Add(drainPoll)) {
			env.emit(followersBehind{partitions: atRisk, brokers: losing})
			return
		}
	}
}
