package replica

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
)

// requestScope says what a request may change in the fetch session.
type requestScope bool

const (
	anyChange requestScope = false
	// onlyAcknowledge is for a pipeline with responses under way. The request may advance and remove partitions. A
	// partition that needs more is left out, and is due at once.
	onlyAcknowledge requestScope = true
)

// buildRequest fills f.req with the partitions that can be fetched now. It returns the earliest time at which
// a paused partition resumes.
func (f *fetcher) buildRequest(t *task.T, scope requestScope) (more clock.Instant) {
	cfg := f.env.config()
	req := &f.req
	more = clock.Never
	f.session.begin(req)
	due := f.due(t.Now())
	f.revisit = due[:0]
	synced := false
	for i, k := range due {
		x := f.find(k)
		if !synced && x != nil && x.p.follower.mustSync() {
			f.syncAll(t, due[i:])
			synced = true
			f.plainUntil = t.Deadline(plainPause) // one sync for a large response is faster than one for each small one
		}
		at, retryAt, ok := f.fetchable(t, x, scope)
		if ok {
			x.requested, f.requested[k] = at, x
			f.session.include(req, k, f.parameters(t, x))
			continue
		}
		delete(f.requested, k)
		f.session.exclude(req, k)
		if retryAt != clock.Never {
			more = min(more, retryAt)
			f.revisit = append(f.revisit, k)
		}
	}
	req.Version = fetchVersion
	req.ReplicaID = -1
	req.ReplicaState = kmsg.NewFetchRequestReplicaState()
	req.ReplicaState.ID, req.ReplicaState.Epoch = f.env.self, f.env.brokerEpoch()
	req.MaxWaitMillis = cfg.ReplicaFetchWaitMaxMs
	req.MinBytes = cfg.ReplicaFetchMinBytes
	req.MaxBytes = cfg.ReplicaFetchResponseMaxBytes
	if more != clock.Never {
		req.MaxWaitMillis = min(req.MaxWaitMillis, int32(max(more.Sub(t.Now()).Milliseconds(), 1)))
	}
	if task.Checked(f.env.rt) {
		f.assertRequest()
	}
	return more
}

// syncAll overlaps the syncs that follower.position would make one by one.
func (f *fetcher) syncAll(t *task.T, keys []Key) {
	task.Overlap(t, "sync fetched", len(keys), func(t *task.T, i int) {
		if x := f.find(keys[i]); x != nil && !x.abandoned {
			_, _ = x.p.follower.position(t, x.epoch) // fetchable gets the error again
		}
	})
}

// parameters returns what the request says about a partition.
func (f *fetcher) parameters(t *task.T, x *followedPartition) sessionPartition {
	cfg := f.env.config()
	part := sessionPartition{position: x.requested, leaderEpoch: x.epoch, maxBytes: cfg.ReplicaFetchMaxBytes}
	if f.source.lane == throttledLane && f.env.throttles.mayApply(&x.p.partitionCore, f.source.broker) {
		f.plainUntil = t.Deadline(plainPause) // a throttle overshoots by all that is in flight
		if !x.answered {
			// The throttle applies only once a response has shown that the replica is behind. If that response could be
			// large, each group of new replicas would get one for free.
			part.maxBytes = 1
		}
	} else if cfg.ReplicaFetchFillsResponse {
		part.maxBytes = max(part.maxBytes, cfg.ReplicaFetchResponseMaxBytes/f.competing())
	}

	if x.p.follower.readers.any() {
		part.hasReaders = true
		part.highWatermark = x.p.log.HighWatermark()
	}
	return part
}

// competing returns how many partitions probably have more records than fit into a response. Replicas that catch up share
// it, so that one with a small backlog does not wait for a whole response for each of the others.
func (f *fetcher) competing() int32 {
	if !f.source.lane.catchesUp() {
		return 1
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return int32(max(len(f.parts), 1))
}

// fetchable returns the position to fetch a partition from, or else when to try again. x is nil for
// a partition that was dropped.
func (f *fetcher) fetchable(t *task.T, x *followedPartition, scope requestScope) (at position, retryAt clock.Instant, ok bool) {
	now := t.Now()
	if x == nil || x.abandoned {
		return at, clock.Never, false
	}
	outOfStep := x.outOfStep
	x.outOfStep = false // the partition now leaves the session
	switch {
	case x.retryAt > now:
		return at, x.retryAt, false
	case outOfStep, scope == onlyAcknowledge && f.requested[x.p.key] != x:
		return at, now, false
	case f.throttled(x, now):
		return at, now.Add(throttlePause), false // an earlier request examines it again
	}

	if x.replaces != nil {
		f.pool.takeOver(x)
	}
	x.subscription.Subscribe(&x.p.Appended, x)
	err := x.p.follower.giveBack(t, x.epoch)
	if err == nil {
		at, err = x.p.follower.position(t, x.epoch)
	} else if !errors.Is(err, errStaleFetch) && x.p.log.Err() == nil {
		// The log is still online, so no reload would end an abandonment. The read may succeed later, or after a repair.
		x.backOff(t.Now())
		f.env.emit(x.p.follower.refusal(0, err))
		return at, x.retryAt, false
	}

	switch {
	case err != nil:
		f.giveUp(x, err)
		if x.abandoned {
			return at, clock.Never, false
		}
		return at, now.Add(f.pause(1)), false

	// The follower gets the leader's producer state before it fetches. It could otherwise join the ISR without the
	// producers of deleted batches, and as a leader store their retries twice.
	case x.lacksHistory():
		f.lacking = append(f.lacking, x)
		return at, now, false
	case scope == onlyAcknowledge && !at.sameEnd(x.requested): // something other than the pipeline has changed the log
		return at, now, false
	}

	if !x.leaving {
		f.pool.moveTo(f.laneOf(x, now), x)
	}
	if f.source.lane == bulkLane {
		f.loadedUntil = max(f.loadedUntil, x.bulkUntil)
	}
	return at, clock.Never, true
}

// fetchVersion is the version of the Fetch requests that followers send. It supports topic IDs, the diverging
// epoch, the ReplicaState tagged field and the follower's high watermark.
const fetchVersion = 18

// throttlePause is how long a throttled replica waits before it checks the rate again.
const throttlePause = 100 * time.Millisecond

// throttled reports whether a replication throttle forbids fetching the replica now. Only replicas that are
// behind the leader's high watermark are throttled. A replica that has just caught up can be behind again before the
// leader begins to wait for it. It is spared, because throttling it would stop all commits.
func (f *fetcher) throttled(x *followedPartition, now clock.Instant) bool {
	if now < x.awaitedUntil {
		return false
	}

	limits := &f.env.throttles
	if rate, limited := limits.copyRate(&x.p.partitionCore, f.env.self); limited && x.p.follower.behind() && limits.copiesReceived.exceeded(rate, now) {
		return true
	}
	if !x.p.Settings().FollowerThrottled.Has(x.p.key.Partition, f.env.self) || !x.p.follower.behind() {
		return false
	}
	return limits.received.exceeded(f.env.config().FollowerThrottledRate, now)
}
