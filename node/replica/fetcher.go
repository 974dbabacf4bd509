package replica

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/internal/failure/stuck"
	"seedlog/node/internal/retry"
	"seedlog/node/internal/tagged"
	"seedlog/node/partition"
	"seedlog/node/peer"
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
// were in the last response, changed locally, or are paused.
type fetcher struct {
	env     *brokerEnv
	source  source
	changed task.Signal

	mu     task.Mutex
	parts  map[Key]*followedPartition
	dirty  []Key  // the partitions that were added, dropped or changed since the last request
	remote Remote // the connection to the source broker; nil while there is nothing to fetch
	// dialed is the source broker's epoch at the time when fetcher.remote was created.
	dialed int64
	closed bool

	// Only the fetcher's task uses the remaining fields.
	session   fetchSession
	turns     catchUpTurns
	req       kmsg.FetchRequest
	revisit   []Key                      // partitions to examine for the next request, because they were in the last response or are paused
	lacking   []*followedPartition       // the partitions left out of the last request because their logs lack producer state
	requested map[Key]*followedPartition // the partitions in the last request or its session
	fetched   []fetchedPartition         // the memory that requestedIn reuses
	responses int64                      // the number of Fetch responses so far
	failures  int                        // consecutive failed requests
	retryAt   clock.Instant              // the earliest time of the next request

	applyStep func(*task.T, int) // applyOne, bound once so that a response allocates nothing for it
}

// followedPartition is the fetch state of a partition in one leader epoch. The fields f, p and epoch are immutable, and
// only the fetcher's task uses the others, or the one task to which it has passed the partition.
type followedPartition struct {
	f         *fetcher
	p         *Partition
	epoch     int32
	requested position      // the position in the last request
	retryAt   clock.Instant // the earliest time of the next fetch
	turn      catchUpTurn
	failures  int  // consecutive failures
	abandoned bool // if set, the partition is not fetched again until the metadata changes
	// fromStart is set if the log was empty at some time in this epoch, so that all of its records came from the
	// current leader. restartIfOutdated then accepts gaps in the fetched offsets.
	fromStart bool
	// awaitedUntil is how long the leader's high watermark may wait for this replica, because it has caught up.
	awaitedUntil clock.Instant

	// noHistoryAt keeps a futile query for producer state from being repeated. If the leader had no complete
	// producer state at the queried offset, noHistoryAt is that offset plus 1. It is initially 0.
	noHistoryAt  int64
	census       censusState
	subscription Subscription
	lastResponse int64 // the number of the last response that had the partition; see fetcher.responses
}

// Changed implements Subscriber. It marks the partition as dirty and ends the subscription, which the fetcher
// renews when it builds its next request.
func (x *followedPartition) Changed() (keep bool) {
	x.f.mu.Lock()
	x.f.dirty = append(x.f.dirty, x.p.key)
	x.f.mu.Unlock()
	return false
}

func newFetcher(env *brokerEnv, s source) *fetcher {
	f := &fetcher{env: env, source: s, parts: map[Key]*followedPartition{}, requested: map[Key]*followedPartition{}}
	f.applyStep = f.applyOne
	f.mu.Init(env.rt, "replica.fetcher")
	f.changed.Init(env.rt, "replica.fetcher.changed")
	return f
}

// add starts fetching the partition in the leader epoch.
func (f *fetcher) add(p *Partition, epoch int32) {
	f.mu.Lock()
	if x := f.parts[p.key]; x != nil && x.epoch == epoch && x.p == p {
		f.mu.Unlock()
		return
	}
	f.parts[p.key] = &followedPartition{f: f, p: p, epoch: epoch}
	stuck.Resolve(f.env.events, p.refusal(0, nil))
	f.dirty = append(f.dirty, p.key)
	f.mu.Unlock()
	f.changed.Raise()
}

// drop stops fetching the partition.
func (f *fetcher) drop(p *Partition) {
	f.mu.Lock()
	if x := f.parts[p.key]; x != nil && x.p == p {
		delete(f.parts, p.key)
		stuck.Resolve(f.env.events, p.refusal(0, nil))
		f.dirty = append(f.dirty, p.key)
	}
	f.mu.Unlock()
	f.changed.Raise()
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
// a fetch session, these are all of the fetcher's partitions.
func (f *fetcher) due() []Key {
	f.mu.Lock()
	keys := append(f.revisit, f.dirty...)
	f.dirty = f.dirty[:0]
	if f.session.epoch == 0 {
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
			f.changed.Wait(t, seen, f.retryAt)
			if t.Now() < f.retryAt && f.failures > 1 {
				continue // after repeated failures, wait out the whole back-off even if f.changed is raised
			}
		}
		if len(f.lacking) > 0 {
			f.fetchHistories(t)
			continue
		}
		more := f.buildRequest(t)
		if len(f.requested) == 0 {
			f.session.reset() // buildRequest has updated the session for a request that will not be sent.
			f.changed.Wait(t, seen, more)
			continue
		}
		f.fetch(t)
	}
	f.disconnect()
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
	f.session.id = 0
	f.session.reset()
	clear(f.requested)
	f.lacking = nil
	f.resolveFailure()
}

// buildRequest fills f.req with the partitions that can be fetched now. It returns the earliest time at which
// a paused partition resumes.
func (f *fetcher) buildRequest(t *task.T) (more clock.Instant) {
	cfg, req := f.env.config(), &f.req
	more = clock.Never
	f.session.begin(req)
	f.turns.begin(2*int(cfg.ReplicaFetchResponseMaxBytes/max(cfg.ReplicaFetchMaxBytes, 1)) + 1) // enough to fill a response
	due := f.due()
	f.revisit = due[:0]
	synced := false
	for i, k := range due {
		x := f.find(k)
		if !synced && x != nil && x.p.mustSync() {
			f.syncAll(t, due[i:])
			synced = true
		}
		at, retryAt, ok := f.fetchable(t, x)
		if ok {
			x.requested, f.requested[k] = at, x
			f.session.include(req, k, sessionPartition{position: at, leaderEpoch: x.epoch, maxBytes: cfg.ReplicaFetchMaxBytes})
			continue
		}
		delete(f.requested, k)
		f.session.exclude(req, k)
		if retryAt != clock.Never {
			more, f.revisit = min(more, retryAt), append(f.revisit, k)
		}
	}
	req.Version = fetchVersion
	req.ReplicaID = -1
	req.ReplicaState = kmsg.NewFetchRequestReplicaState()
	req.ReplicaState.ID, req.ReplicaState.Epoch = f.env.self, f.env.brokerEpoch()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = cfg.ReplicaFetchWaitMaxMs, cfg.ReplicaFetchMinBytes, cfg.ReplicaFetchResponseMaxBytes
	if more != clock.Never {
		req.MaxWaitMillis = min(req.MaxWaitMillis, int32(max(more.Sub(t.Now()).Milliseconds(), 1)))
	}
	return more
}

// syncAll overlaps the syncs that Partition.position would make one by one.
func (f *fetcher) syncAll(t *task.T, keys []Key) {
	task.Overlap(t, "sync fetched", len(keys), func(t *task.T, i int) {
		if x := f.find(keys[i]); x != nil && !x.abandoned {
			_, _ = x.p.position(t, x.epoch) // fetchable gets the error again
		}
	})
}

// fetchable returns the position to fetch a partition from, or else when to try again. x is nil for
// a partition that was dropped.
func (f *fetcher) fetchable(t *task.T, x *followedPartition) (at position, retryAt clock.Instant, ok bool) {
	now := t.Now()
	switch {
	case x == nil, x.abandoned:
		return at, clock.Never, false
	case x.retryAt > now:
		return at, x.retryAt, false
	case f.throttled(x, now), x.p.behind() && !f.turns.take(&x.turn):
		return at, now.Add(throttlePause), false // an earlier request examines it again
	}
	x.subscription.Subscribe(&x.p.Appended, x)
	at, err := x.p.position(t, x.epoch)
	if err == nil && x.lacksHistory() {
		f.lacking = append(f.lacking, x)
		return at, now, false
	}
	if err == nil {
		return at, clock.Never, true
	}
	f.giveUp(x, err)
	if x.abandoned {
		return at, clock.Never, false
	}
	return at, now.Add(f.pause(1)), false
}

// fetchVersion is the version of the Fetch requests that followers send. It supports topic IDs, the diverging
// epoch and the ReplicaState tagged field.
const fetchVersion = 17

// throttlePause is how long a throttled replica waits before it checks the rate again.
const throttlePause = 100 * time.Millisecond

// throttled reports whether a replication throttle forbids fetching the replica now. Only replicas that are
// behind the leader's high watermark are throttled. A replica that has just caught up can be behind again before the
// leader begins to wait for it. It is spared, because throttling it would stop all commits.
func (f *fetcher) throttled(x *followedPartition, now clock.Instant) bool {
	if now < x.awaitedUntil {
		return false
	}
	if rate, limited := x.p.copyRate(f.env.self); limited && x.p.behind() && f.env.copiesReceived.exceeded(rate, now) {
		return true
	}
	if !x.p.Settings().FollowerThrottled.Has(x.p.key.Partition, f.env.self) || !x.p.behind() {
		return false
	}
	return f.env.received.exceeded(f.env.config().FollowerThrottledRate, now)
}

// fetch sends f.req to the leader and applies the response.
func (f *fetcher) fetch(t *task.T) {
	resp, err := f.do(t, &f.req)
	r, _ := resp.(*kmsg.FetchResponse)
	if err == nil {
		err = f.accept(r)
	}
	if err != nil {
		f.failed(t, err)
		return
	}
	f.resolveFailure()
	f.failures, f.retryAt = 0, 0
	var outside, moved []*followedPartition
	parts, bytes := f.requestedIn(r)
	moveLogStarts(t, parts)
	f.applyAll(t, bytes)
	for _, p := range parts {
		f.revisit = append(f.revisit, p.x.p.key)
		if p.step == partition.AskOffsets {
			outside = append(outside, p.x)
		} else if p.x.movedToRemote(p.response.ErrorCode) {
			moved = append(moved, p.x)
		}
	}
	clear(parts)
	if len(outside) > 0 {
		f.handleOutOfRange(t, outside)
	}
	if len(moved) > 0 {
		f.restartFromRemote(t, moved)
	}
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
		f.remote, f.dialed = f.env.dial(f.source.String()), image.Broker(f.source.broker).Epoch
	}
	remote := f.remote
	f.mu.Unlock()
	if remote == nil {
		return nil, errStaleFetch
	}
	peer.Expect(remote, f.source.broker)
	f.env.watchdog.RequestBegan(f.source.broker)
	resp, err := remote.Do(t, addr, req, t.Now().Add(millis(int64(f.env.config().ReplicaSocketTimeoutMs))))
	f.env.watchdog.RequestEnded(f.source.broker, err)
	return resp, err
}

var (
	errNoAddress = errors.New("the metadata has no address for the leader")
	errSession   = errors.New("the leader does not know the fetch session")
)

// accept updates the fetch session from a response, and returns the response's top-level error.
func (f *fetcher) accept(r *kmsg.FetchResponse) error {
	switch r.ErrorCode {
	case 0:
		f.session.advance(r.SessionID)
		return nil
	case kerr.FetchSessionIDNotFound.Code, kerr.InvalidFetchSessionEpoch.Code, kerr.FetchSessionTopicIDError.Code:
		if r.ErrorCode == kerr.FetchSessionIDNotFound.Code {
			f.session.id = 0
		}
		return errSession
	}
	return kerr.ErrorForCode(r.ErrorCode)
}

// failed resets the fetch session and backs off. A first failure that is only a session error is retried at
// once.
func (f *fetcher) failed(t *task.T, err error) {
	f.session.reset()
	f.failures++
	if t.Stopping() || errors.Is(err, errStaleFetch) {
		return
	}
	if !errors.Is(err, errSession) || f.failures > 1 {
		f.retryAt = t.Now().Add(f.pause(f.failures))
	}
	f.env.emit(FetcherFailed{Fetcher: f.source.String(), Err: err})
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
	return retry.Backoff{Min: most / 16, Max: most}.After(failures - 1)
}

// handlePartition applies one partition's part of a Fetch response.
func (f *fetcher) handlePartition(t *task.T, x *followedPartition, p *kmsg.FetchResponseTopicPartition) partition.Step {
	a := partition.Answer{Code: p.ErrorCode, HighWatermark: p.HighWatermark, LogStart: p.LogStartOffset, ChecksStart: checksStart(p)}
	if p.DivergingEpoch.EndOffset >= 0 && p.DivergingEpoch.Epoch >= 0 {
		a.Diverges, a.DivergeEpoch, a.DivergeEnd = true, p.DivergingEpoch.Epoch, p.DivergingEpoch.EndOffset
	}
	x.p.countCopied(t, &f.env.copiesReceived, f.env.self, int64(len(p.RecordBatches)))
	if n := int64(len(p.RecordBatches)); n > 0 && x.p.Settings().FollowerThrottled.Has(x.p.key.Partition, f.env.self) {
		f.env.received.add(n, t.Now())
	}
	if restarted, err := x.restartIfOutdated(t, a, p.RecordBatches); restarted || err != nil {
		return f.scheduleNext(t, x, partition.AskAgain, err, 0)
	}
	old := a.HighWatermark > x.requested.offset || x.p.leaderHW.Load() == 0 // committed without this replica, or just recovered
	step, err := x.p.applyResponse(t, x.epoch, x.requested, a, p.RecordBatches)
	appended := err == nil && step == partition.Append
	x.census.wanted = appended && (old || x.census.wanted)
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
		f.abandon(x, x.p.refusal(code, nil))
	case step == partition.RetryLater:
		x.failures++
		x.retryAt = t.Now().Add(f.pause(x.failures))
	case step == partition.Append:
		if x.failures > 0 {
			stuck.Resolve(f.env.events, x.p.refusal(0, nil))
		}
		x.failures = 0
		return step
	default:
		return step
	}
	if step == partition.RetryLater && x.failures == 1 {
		// A first failure is normal while metadata propagates, so log it without counting the partition as stuck.
		stuck.Pass(f.env.events, x.p.refusal(code, cause))
	} else {
		f.env.emit(x.p.refusal(code, cause))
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
	f.abandon(x, x.p.refusal(0, err))
	f.env.emit(x.p.refusal(0, err))
}

// abandon stops fetching a partition. The node's health reports the partition as failing until f.add replaces
// x or f.drop removes it.
func (f *fetcher) abandon(x *followedPartition, why FetchRefused) {
	x.abandoned = true
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.parts[x.p.key] == x && !errors.Is(why.Err, storage.ErrOffline) { // the function Failures already reports an offline log
		stuck.Hold(f.env.events, why)
	}
}

func (p *Partition) refusal(code int16, err error) FetchRefused {
	return FetchRefused{Topic: p.topic, Partition: p.key.Partition, Code: code, Err: err}
}

// These special timestamps ask ListOffsets for the end and the start of a log.
const (
	latestTimestamp   = -1
	earliestTimestamp = -2
)

// handleOutOfRange queries the leader's log start and end for the partitions that got OFFSET_OUT_OF_RANGE, and
// adjusts their logs.
func (f *fetcher) handleOutOfRange(t *task.T, outside []*followedPartition) {
	starts, err := f.listOffsets(t, outside, earliestTimestamp)
	var ends map[Key]int64
	if err == nil {
		ends, err = f.listOffsets(t, outside, latestTimestamp)
	}
	if err != nil {
		f.failed(t, err)
	}
	task.Overlap(t, "out of range", len(outside), func(t *task.T, i int) {
		x := outside[i]
		start, ok1 := starts[x.p.key]
		end, ok2 := ends[x.p.key]
		step := partition.RetryLater
		var failure error
		if ok1 && ok2 {
			step, failure = x.p.applyLeaderOffsets(t, x.epoch, x.requested, start, end)
			if failure == nil && step == partition.AskAgain && x.p.log.LogEndOffset() == x.requested.offset {
				step = partition.RetryLater // the local log is unchanged, so an immediate retry would fail again
			}
		}
		f.scheduleNext(t, x, step, failure, kerr.OffsetOutOfRange.Code)
	})
}

// listOffsets sends ListOffsets to the leader. The result omits partitions that failed.
func (f *fetcher) listOffsets(t *task.T, of []*followedPartition, timestamp int64) (map[Key]int64, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.ReplicaID = 7, f.env.self
	if timestamp == earliestLocalTimestamp {
		req.Version = 8
	}
	asked := map[string][]*followedPartition{}
	for _, x := range of {
		if asked[x.p.topic] == nil {
			topic := kmsg.NewListOffsetsRequestTopic()
			topic.Topic = x.p.topic
			req.Topics = append(req.Topics, topic)
		}
		asked[x.p.topic] = append(asked[x.p.topic], x)
		for i := range req.Topics {
			if req.Topics[i].Topic == x.p.topic {
				p := kmsg.NewListOffsetsRequestTopicPartition()
				p.Partition, p.CurrentLeaderEpoch, p.Timestamp = x.p.key.Partition, x.epoch, timestamp
				req.Topics[i].Partitions = append(req.Topics[i].Partitions, p)
			}
		}
	}
	resp, err := f.do(t, req)
	if err != nil {
		return nil, err
	}
	out := map[Key]int64{}
	r := resp.(*kmsg.ListOffsetsResponse)
	for i := range r.Topics {
		for j := range r.Topics[i].Partitions {
			p := &r.Topics[i].Partitions[j]
			for _, x := range asked[r.Topics[i].Topic] {
				if x.p.key.Partition == p.Partition && p.ErrorCode == 0 && p.Offset >= 0 {
					out[x.p.key] = p.Offset
				}
			}
		}
	}
	return out, nil
}
