package replica

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/health/stuck"
	"seedlog/node/health/watchdog"
	"seedlog/node/partition"
	"seedlog/node/peer"
	"seedlog/node/tagged"
	"seedlog/storage"
)

// fetcher replicates some of the partitions that one broker leads. Its task fetches all of them in one
// request, and applies each partition's response separately:
//
//	buildRequest --> Fetch --> each partition: applyResponse --> append or truncate
//	   ^                                        \--> out of range: ListOffsets, applyLeaderOffsets
//	   |                                         \--> error: the partition backs off
//	   \-- after a pause, if the request failed or there is nothing to fetch
//
// A failing partition does not delay the others. A request within a session visits only the partitions that
// were in the last response, changed locally, or are paused. With a leader that accepts it, a fetchPipeline repeats
// these steps with several requests in flight.
type fetcher struct {
	env     *brokerEnv
	source  source
	pool    *fetcherPool
	changed task.Signal
	// receiving tells a fetchPipeline that the response for which it waits has begun to arrive.
	receiving task.Bool

	mu     task.Mutex
	parts  map[Key]*followedPartition
	dirty  []Key  // the partitions that were added, dropped or changed since the last request
	remote Remote // the connection to the source broker; nil while there is nothing to fetch
	// dialed is the source broker's epoch at the time when fetcher.remote was created.
	dialed int64
	closed bool

	// Only the fetcher's task uses the remaining fields, or the task that has the turn in its fetchPipeline.
	session   fetchSession
	watched   watchdog.Connection
	req       kmsg.FetchRequest
	revisit   []Key                      // partitions to examine for the next request, because they were in the last response or are paused
	lacking   []*followedPartition       // the partitions left out of the last request because their logs lack producer state
	requested map[Key]*followedPartition // the partitions in the last request or its session
	fetched   []fetchedPartition         // the memory that requestedIn reuses
	responses int64                      // the number of Fetch responses so far
	connected bool                       // the last request has had a response
	failures  int                        // consecutive failed requests
	retryAt   clock.Instant              // the earliest time of the next request

	outside, moved  []*followedPartition // the partitions whose fetch offsets are out of range, or in tiered storage
	plainUntil      clock.Instant        // until when the fetcher does not pipeline
	loadedUntil     clock.Instant        // in bulkLane, the latest bulkUntil of the partitions; 0 once that has passed
	previousLargest int                  // the largest part of the last response with records

	applyStep func(*task.T, int) // applyOne, bound once so that a response allocates nothing for it
}

// followedPartition is the fetch state of a partition in one leader epoch. The fields f, p and epoch are immutable, and
// only the fetcher's task uses the others, or the one task to which it has passed the partition.
type followedPartition struct {
	f         *fetcher
	p         *Partition
	epoch     int32
	requested position      // the position from which the next response continues
	retryAt   clock.Instant // the earliest time of the next fetch
	abandoned bool          // if set, the partition is not fetched again until the metadata changes
	answered  bool          // a response has been appended, so the leader's high watermark is known
	// movedAt is the highest fetch offset that the leader has had only in tiered storage.
	movedAt int64
	// outOfStep is set if a response was not applied as the leader assumes. The partition then leaves the session for
	// one request, so that the leader forgets what it has sent.
	outOfStep bool

	dealtAmong int64              // the number of fetchers that the lane had when this one got the replica
	leaving    bool               // another fetcher has been given the replica
	replaces   *followedPartition // the previous fetcher's entry, until this fetcher has taken over; changed under fetcherPool.mu

	replicaProgress
	subscription Subscription
	lastResponse int64 // the number of the last response that had the partition; see fetcher.responses
}

// replicaProgress is the part of a followedPartition that moves with the replica to another fetcher.
type replicaProgress struct {
	failures int // consecutive failures
	// fromStart is set if the log was empty at some time in this epoch, so that all of its records came from the
	// current leader. restartIfOutdated then accepts gaps in the fetched offsets.
	fromStart bool
	// awaitedUntil is how long the leader's high watermark may wait for this replica, because it has caught up.
	awaitedUntil clock.Instant
	// bulkUntil is how long the replica stays in bulkLane at least. It is 0 for one that is known to be quiet.
	bulkUntil clock.Instant

	// noHistoryAt keeps a futile query for producer state from being repeated. If the leader had no complete
	// producer state at the queried offset, noHistoryAt is that offset plus 1. It is initially 0.
	noHistoryAt  int64
	producerList producerListState
}

// Changed implements Subscriber. It marks the partition as dirty and ends the subscription, which the fetcher
// renews when it builds its next request.
func (x *followedPartition) Changed() (keep bool) {
	x.f.mu.Lock()
	x.f.dirty = append(x.f.dirty, x.p.key)
	x.f.mu.Unlock()
	return false
}

func newFetcher(pool *fetcherPool, s source) *fetcher {
	env := pool.env
	f := &fetcher{
		env: env, pool: pool, source: s, watched: env.watchdog.Connection(s.broker),
		parts: map[Key]*followedPartition{}, requested: map[Key]*followedPartition{},
	}
	f.applyStep = f.applyOne
	f.mu.Init(env.rt, "replica.fetcher")
	f.changed.Init(env.rt, "replica.fetcher.changed")
	return f
}

// enter makes x's fetcher fetch the partition.
func (x *followedPartition) enter() {
	x.f.mu.Lock()
	x.f.parts[x.p.key] = x
	x.f.dirty = append(x.f.dirty, x.p.key)
	x.f.mu.Unlock()
	x.f.changed.Raise()
}

// leave undoes enter.
func (x *followedPartition) leave() {
	x.f.mu.Lock()
	if x.f.parts[x.p.key] == x { // otherwise a new replica with the same key has taken its place
		delete(x.f.parts, x.p.key)
	}
	x.f.dirty = append(x.f.dirty, x.p.key)
	x.f.mu.Unlock()
	x.f.changed.Raise()
}

// reexamine makes x's fetcher look at the partition for its next request.
func (x *followedPartition) reexamine() {
	x.Changed()
	x.f.changed.Raise()
}

func (f *fetcher) empty() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.parts) == 0
}

func (f *fetcher) find(k Key) *followedPartition {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.parts[k]
}

// due returns the sorted partitions that must be examined to build the next request. For a request that begins
// a fetch session, ends a bulk load or is throttled, these are all of the fetcher's partitions.
func (f *fetcher) due(now clock.Instant) []Key {
	// A response leaves out the partitions for which it had no room. They must leave the session too when a throttle is
	// exceeded, or each would still get its turn.
	throttled := f.source.lane == throttledLane && now < f.plainUntil
	all := f.loadEnds(now) || throttled || f.session.epoch == 0

	f.mu.Lock()
	keys := append(f.revisit, f.dirty...)
	f.dirty = f.dirty[:0]
	if all {
		keys = slices.AppendSeq(keys, maps.Keys(f.parts)) //order: sorted below
	}
	f.mu.Unlock()
	slices.SortFunc(keys, Key.Compare)
	return slices.Compact(keys)
}

// wake makes the fetcher's task read the metadata again. If the source broker has registered again, wake
// aborts the request in progress. A broker that lost power never resets its old connections, so all partitions
// would otherwise wait for replica.socket.timeout.ms.
func (f *fetcher) wake() {
	var stale Remote
	source := f.env.image.Load().Broker(f.source.broker)
	f.mu.Lock()
	if source != nil && source.Epoch > f.dialed {
		stale, f.remote = f.remote, nil
	}
	f.mu.Unlock()
	if stale != nil {
		stale.Close()
	}
	f.changed.Raise()
}

// close aborts the request in progress and prevents new ones. The caller must already have stopped the
// task.Group in which the fetcher runs.
func (f *fetcher) close() {
	f.mu.Lock()
	remote := f.remote
	f.closed = true
	f.mu.Unlock()
	if remote != nil {
		remote.Close()
	}
}

// run fetches until t's group stops.
func (f *fetcher) run(t *task.T) {
	for !t.Stopping() {
		seen := f.changed.Generation()
		if f.empty() {
			f.disconnect()
			f.changed.Wait(t, seen, clock.Never)
			continue
		}
		if now := t.Now(); now < f.retryAt {
			f.changed.Sleep(t, seen, f.retryAt)
			if t.Now() < f.retryAt && f.failures > 1 {
				continue // after repeated failures, wait out the whole back-off even if f.changed is raised
			}
		}
		if !f.connected && f.takesOver() {
			f.connect(t)
			continue
		}
		if len(f.lacking) > 0 {
			f.fetchHistories(t)
			continue
		}
		more := f.buildRequest(t, anyChange)
		if len(f.requested) == 0 {
			f.session.reset() // buildRequest has updated the session for a request that will not be sent.
			if more == clock.Never {
				f.changed.Wait(t, seen, more)
			} else {
				f.changed.Sleep(t, seen, more) // a partition backs off
			}
			continue
		}
		f.fetch(t, more)
	}
	f.disconnect()
}

// takesOver reports whether the fetcher has a replica that another one still fetches.
func (f *fetcher) takesOver() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, x := range f.parts { //order: any one is enough
		if x.replaces != nil {
			return true
		}
	}
	return false
}

// connect opens the connection without fetching. The leader may refuse new connections while the existing ones work, as at
// max.connections.per.ip, so no replica may leave its working fetcher before this has succeeded.
func (f *fetcher) connect(t *task.T) {
	if _, err := f.do(t, kmsg.NewPtrApiVersionsRequest()); err != nil {
		f.failed(t, err)
		return
	}
	f.succeeded()
}

// disconnect closes the connection and forgets the fetch session.
func (f *fetcher) disconnect() {
	f.mu.Lock()
	remote := f.remote
	f.remote = nil
	f.mu.Unlock()
	if remote != nil {
		remote.Close()
	}
	f.connected = false
	f.session.id = 0
	f.session.reset()
	clear(f.requested)
	f.lacking = nil
	f.resolveFailure()
}

// fetch sends f.req to the leader, either alone or as the beginning of a pipeline, and applies the responses. more is
// when a partition that f.req lacks is due.
func (f *fetcher) fetch(t *task.T, more clock.Instant) {
	var pipeline *fetchPipeline
	if more > t.Now() {
		pipeline = f.beginPipeline(t)
	}

	var err error
	if pipeline != nil {
		err = pipeline.run(t)
	} else {
		err = f.fetchOnce(t)
	}

	outside := f.outside
	moved := f.moved
	f.outside = nil
	f.moved = nil
	if err != nil {
		f.failed(t, err)
		return
	}
	if len(outside) > 0 {
		f.handleOutOfRange(t, outside)
	}
	if len(moved) > 0 {
		f.restartFromRemote(t, moved)
	}
}

// fetchOnce sends f.req as a plain request, and applies the response.
func (f *fetcher) fetchOnce(t *task.T) error {
	if f.offersPipelining(t.Now()) {
		tagged.Pipelining.Set(&f.req.UnknownTags, nil)
	} else {
		f.req.UnknownTags = kmsg.Tags{}
	}
	resp, err := f.do(t, &f.req)
	if err != nil {
		return err
	}
	r := resp.(*kmsg.FetchResponse)
	if err := f.session.errorOf(r); err != nil {
		return err
	}

	_, f.session.pipelines = tagged.Pipelining.Get(&r.UnknownTags)
	f.session.advance(r.SessionID)
	f.apply(t, r, nil, false)
	return nil
}

// do sends a request to the leader's address in the newest metadata.
func (f *fetcher) do(t *task.T, req kmsg.Request) (kmsg.Response, error) {
	image := f.env.image.Load()
	addr, ok := brokerAddr(image, f.source.broker, f.env.listener)
	if !ok {
		return nil, errNoAddress
	}
	f.mu.Lock()
	if f.remote == nil && !f.closed {
		f.remote = f.dial()
		f.dialed = image.Broker(f.source.broker).Epoch
	}
	remote := f.remote
	f.mu.Unlock()
	if remote == nil {
		return nil, errStaleFetch
	}
	peer.Expect(remote, f.source.broker)
	f.watched.RequestBegan()
	resp, err := remote.Do(t, addr, req, f.socketDeadline(t))
	f.watched.RequestEnded(err)
	return resp, err
}

// dial returns a new client for the leader.
func (f *fetcher) dial() Remote {
	remote := f.env.dial(f.source.String())
	if client, ok := remote.(*peer.Client); ok {
		reported := int64(0)
		client.AllowSlowTransfers(func(*task.T) {
			f.receiving.Store(true)
			f.watched.ResponseArriving(client.Received() - reported)
			reported = client.Received()
		})
	}
	return remote
}

// socketDeadline returns until when the leader may stay silent. Each part of a response postpones that deadline.
func (f *fetcher) socketDeadline(t *task.T) clock.Instant {
	return t.Now().Add(millis(int64(f.env.config().ReplicaSocketTimeoutMs)))
}

var errNoAddress = errors.New("the metadata has no address for the leader")

// failed resets the fetch session and backs off. A first failure that is only a session error is retried at
// once.
func (f *fetcher) failed(t *task.T, err error) {
	f.session.reset()
	f.connected = false
	f.failures++
	if t.Stopping() || errors.Is(err, errStaleFetch) {
		return
	}
	if !errors.Is(err, errSession) || f.failures > 1 {
		f.retryAt = t.Now().Add(f.pause(f.failures))
	}
	f.env.emit(FetcherFailed{Fetcher: f.source.String(), Err: err})
}

// succeeded ends the back-off after a response.
func (f *fetcher) succeeded() {
	f.resolveFailure()
	f.connected = true
	f.failures = 0
	f.retryAt = 0
}

func (f *fetcher) resolveFailure() {
	if f.failures > 0 {
		stuck.Resolve(f.env.events, FetcherFailed{Fetcher: f.source.String()})
	}
}

// pause returns the back-off after the given number of consecutive failures. The back-off doubles each time,
// and reaches replica.fetch.backoff.ms at the fifth failure.
func (f *fetcher) pause(failures int) time.Duration {
	most := millis(int64(f.env.config().ReplicaFetchBackoffMs))
	return clock.Backoff{Min: most / 16, Max: most}.After(failures - 1)
}

// backOff counts a failure of the partition, and postpones its next fetch.
func (x *followedPartition) backOff(now clock.Instant) {
	x.failures++
	x.retryAt = now.Add(x.f.pause(x.failures))
}

// handlePartition applies one partition's part of a Fetch response.
func (f *fetcher) handlePartition(t *task.T, x *followedPartition, p *kmsg.FetchResponseTopicPartition) partition.Step {
	a := partition.Answer{Code: p.ErrorCode, HighWatermark: p.HighWatermark, LogStart: p.LogStartOffset, ChecksStart: checksStart(p)}
	if p.DivergingEpoch.EndOffset >= 0 && p.DivergingEpoch.Epoch >= 0 {
		a.Diverges = true
		a.DivergeEpoch = p.DivergingEpoch.Epoch
		a.DivergeEnd = p.DivergingEpoch.EndOffset
	}
	f.env.throttles.countFetched(t, &x.p.partitionCore, int64(len(p.RecordBatches)))
	if restarted, err := x.restartIfOutdated(t, a, p.RecordBatches); restarted || err != nil {
		return f.scheduleNext(t, x, partition.AskAgain, err, 0)
	}

	// Old records may revive expired producers. They were committed without this replica, or it has just recovered them.
	// The first records of a new partition are not old, and a producer list would interrupt the fetcher's other partitions.
	// Neither are the records that were committed since the replica has recently caught up.
	recovered := x.p.follower.leaderHW.Load() == 0 && !x.answered && x.requested.offset > 0
	old := (a.HighWatermark > x.requested.offset && t.Now() >= x.awaitedUntil) || recovered
	step, err := x.p.follower.applyResponse(t, x.epoch, x.requested, a, p.RecordBatches)
	appended := err == nil && step == partition.Append
	x.producerList.wanted = appended && (old || x.producerList.wanted)
	return f.scheduleNext(t, x, step, err, p.ErrorCode)
}

// checksStart reports whether the leader promises to check for divergence even if the follower's log ends exactly
// at the leader's log start.
func checksStart(p *kmsg.FetchResponseTopicPartition) bool {
	return tagged.ChecksStart.In(&p.UnknownTags)
}

// scheduleNext decides from the outcome of a fetch when the partition is fetched again.
func (f *fetcher) scheduleNext(t *task.T, x *followedPartition, step partition.Step, err error, code int16) partition.Step {
	cause := err
	if (errors.Is(err, storage.ErrCorrupt) || errors.Is(err, storage.ErrFull)) && !errors.Is(err, storage.ErrOffline) {
		step, err = partition.RetryLater, nil // a truncation that hit damage or a full disk can succeed once the damage is repaired or space is freed
	}
	switch {
	case err != nil:
		f.giveUp(x, err)
		return partition.AwaitMetadata
	case step == partition.AwaitMetadata:
		f.abandon(x, x.p.follower.refusal(code, nil))
	case step == partition.RetryLater:
		x.backOff(t.Now())
	case step == partition.Append:
		if x.failures > 0 {
			stuck.Resolve(f.env.events, x.p.follower.refusal(0, nil))
		}
		x.failures = 0
		return step
	default:
		return step
	}
	if step == partition.RetryLater && x.failures == 1 {
		// A first failure is normal while metadata propagates, so log it without counting the partition as stuck.
		stuck.Pass(f.env.events, x.p.follower.refusal(code, cause))
	} else {
		f.env.emit(x.p.follower.refusal(code, cause))
	}
	return step
}

// giveUp stops fetching a partition after a local error, such as an offline log, until the metadata changes.
// The exception is errStaleFetch: fetching then continues if the replica is still a follower in the same
// epoch.
func (f *fetcher) giveUp(x *followedPartition, err error) {
	if errors.Is(err, errStaleFetch) {
		x.abandoned = !x.p.follows(x.epoch)
		return
	}
	f.abandon(x, x.p.follower.refusal(0, err))
	f.env.emit(x.p.follower.refusal(0, err))
}

// abandon stops fetching a partition. The node's health reports the partition as failing until
// fetcherPool.assign replaces or removes x.
func (f *fetcher) abandon(x *followedPartition, why FetchRefused) {
	x.abandoned = true
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.parts[x.p.key] == x && !errors.Is(why.Err, storage.ErrOffline) { // the function Failures already reports an offline log
		stuck.Hold(f.env.events, why)
	}
}
