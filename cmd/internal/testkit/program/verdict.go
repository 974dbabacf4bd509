package program

// This file decides when each wait in the test of a service is over. It is pure: service.go makes the observations.

import (
	"time"

	"seedlog/cmd/internal/testkit/audit"
	"seedlog/cmd/internal/testkit/faultplan"
)

const (
	// producerTimeout is how long the input waits for the consumers of a service that is up and may have none.
	producerTimeout = 5 * time.Second
	// topicTimeout is how long a service gets to create a topic that it lacks. The input may then do so.
	topicTimeout = 2 * time.Second
	// faultsTimeout is how long the faults go on after the input while the service makes no progress.
	faultsTimeout = 10 * time.Second
	// missingOutputTimeout is how long a service gets to write an output although it has committed and passed its input.
	missingOutputTimeout = 10 * time.Second
	// repeatGracePeriod is how long a restarted service gets to repeat its output. A service that commits no offsets has
	// no backlog to wait for, because its earlier start has written all keys.
	repeatGracePeriod = 2 * time.Second
	// rejoinGracePeriod is how long a service that has caught up gets to notice that a fault has removed it from its
	// group. Its last commit would otherwise fail at the shutdown.
	rejoinGracePeriod = 15 * time.Second
)

// streak measures for how long a condition has held.
type streak struct{ since time.Time }

// lasts takes an observation, and reports whether the condition has held for the given time.
func (s *streak) lasts(holds bool, d time.Duration, now time.Time) bool {
	if !holds {
		s.since = time.Time{}
	} else if s.since.IsZero() {
		s.since = now
	}
	return holds && now.Sub(s.since) >= d
}

// startSigns are observations of a service before its input.
type startSigns struct {
	// positioned means that every instance is ready, and that each partition of the input is being fetched.
	positioned bool
	// up means that the service has connected or listens on a port.
	up, consumes, lacksTopic bool
}

// starter decides when the input begins. A consumer that starts at the end of a partition would skip an earlier input.
type starter struct {
	expected          bool // expectations name the input topics
	producer, lacking streak
}

func (s *starter) mayFeed(o startSigns, now time.Time) bool {
	producer := s.producer.lasts(o.up && !o.consumes, producerTimeout, now)
	lacking := s.lacking.lasts(o.lacksTopic, topicTimeout, now)
	return o.positioned || (!s.expected && (producer || lacking))
}

// observation is the state of a service after its input.
type observation struct {
	audit.Progress
	fleetState
	// lacking means that nothing shows any work on the input yet. The backlog may be empty then.
	lacking bool
	// dropped means that the service has passed over records, and could hold them only in its memory.
	dropped bool
	// inputLeft is the part of Uncommitted that is in the real input, and not in a later stage.
	inputLeft int64
	// quietPeriod is how long the outputs that no expectation covers must be quiet.
	quietPeriod time.Duration
	now         time.Time
}

func (o observation) caughtUp() bool { return o.Backlog == audit.Backlog{} && !o.lacking }

// judge decides when one wait is over. Each of its methods must get every observation.
type judge struct {
	wait  time.Duration
	aimed bool
	// pause is the longest time for which the service holds an output back without faults, if that is known.
	pause time.Duration
	// settleBy, unless it is zero, ends the wait for quiet outputs.
	settleBy time.Time

	least                  int64
	wasLacking, hasResumed bool
	advanced, hitAt        time.Time
	caughtUp               streak
}

// stuck returns for how long the backlog has not shrunk. The first fetch after a restart also counts as progress, but only
// once for each fault, so that a loop of crashes ends.
func (j *judge) stuck(o observation) time.Duration {
	if o.hitAt.After(j.hitAt) {
		j.hitAt = o.hitAt
		j.advanced = time.Time{}
		j.hasResumed = false
	}
	size := o.MissingKeys + o.Uncommitted
	started := (j.wasLacking && !o.lacking) || (o.resumed && !j.hasResumed)
	if j.advanced.IsZero() || size < j.least || started {
		j.least = size
		j.advanced = o.now
	}
	j.wasLacking = o.lacking
	j.hasResumed = j.hasResumed || o.resumed
	return o.now.Sub(j.advanced)
}

// faultsEnd reports whether more faults cannot change the verdict, or would only hold the service up.
func (j *judge) faultsEnd(o observation) bool {
	switch stuck := j.stuck(o); {
	case o.Broken:
		return true
	case o.lacking && !o.worked:
		return stuck >= j.wait
	case j.aimed:
		return o.stage == faultplan.Done || o.Idle > max(j.wait, DefaultWait)
	default:
		return o.caughtUp() || o.dropped || stuck >= faultsTimeout
	}
}

// certain reports whether the service can be stopped on the healed cluster.
func (j *judge) certain(o observation) bool {
	gracePeriod := time.Duration(0)
	if !o.rejoined {
		gracePeriod = rejoinGracePeriod
	} else if o.restarted {
		gracePeriod = repeatGracePeriod
	}
	held := min(pauseFactor*j.pause, j.wait) // so long, the service may still write a wrong or a missing output

	patience := max(settleTimeout, 2*j.wait, 2*o.quietPeriod)
	if !j.settleBy.IsZero() && o.now.After(j.settleBy) {
		o.quietPeriod = 0
	}

	stuck := j.stuck(o)
	finished := o.caughtUp() && o.resumed
	switch lasted := j.caughtUp.lasts(finished, max(gracePeriod, held), o.now); {
	case o.Broken:
		return true
	case finished:
		return lasted && (o.settled(j.caughtUp.since) || o.now.Sub(j.caughtUp.since) >= patience)
	case o.dropped:
		return stuck >= min(max(missingOutputTimeout, held), j.wait)
	case o.quietPeriod > 0 && o.now.Sub(o.rhythm.wroteAt) < o.quietPeriod: // a service that commits seldom shows its progress only in its outputs
		return stuck >= patience
	}
	return stuck >= j.wait
}

// settled reports whether the outputs have been quiet for long enough after a given time. A restart begins the period again.
func (o observation) settled(since time.Time) bool {
	return min(o.now.Sub(since), o.now.Sub(o.rhythm.wroteAt), o.now.Sub(o.startedAt)) >= o.quietPeriod || o.quietPeriod == 0
}

// skipped reports whether a drained service has moved past records that it never fetched, as after an offset reset.
func (o observation) skipped() bool { return o.Uncommitted > 0 }
