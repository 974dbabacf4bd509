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
	"seedlog/node/partition"
	"seedlog/storage"
)

// fetcher copies some of the partitions that one broker leads. Its task asks the leader for
// all of them at once, and lets each act on its answer:
//
//	compose --> Fetch --> for each partition: takeAnswer --> appended, truncated, again
//	   ^                                       \--> out of range: ListOffsets, takeOffsets
//	   |                                        \--> refused: later, alone
//	   \-- a pause, if the leader did not answer or nothing is to be asked
//
// A partition that fails waits by itself; the others go on. A request within a session visits only
// the partitions that were in the last response, changed locally, or are paused.
type fetcher struct {
	m       *Manager
	source  source
	changed task.Signal

	mu     task.Mutex
	parts  map[Key]*followed
	dirty  []Key  // added, dropped or changed since the last request
	remote Remote // nil while there is nothing to copy
	// dialed is the broker epoch of the source when remote was made.
	dialed int64
	closed bool

	// Of the task alone.
	session  fetchSession
	req      kmsg.FetchRequest
	revisit  []Key             // in the last response, or paused
	lacking  []*followed       // left out of the last request for lack of producer state
	asked    map[Key]*followed // by the last request, or in its session
	failures int               // in a row
	notUntil clock.Instant     // it asks again
}

// followed is a partition in one leader epoch. But for f, p and epoch it is the task's alone.
type followed struct {
	f        *fetcher
	p        *Partition
	epoch    int32
	asked    position      // in the last request
	notUntil clock.Instant // it is asked for again
	failures int           // in a row
	given    bool          // up, until the metadata changes
	// fromStart says that the log was empty in this epoch; see restartIfOutdated.
	fromStart bool

	// noHistoryAt is one above the offset for which the leader had no complete producer state, or 0.
	noHistoryAt  int64
	subscription Subscription
}

// Changed implements Subscriber. The next request subscribes again.
func (x *followed) Changed() (keep bool) {
	x.f.mu.Lock()
	x.f.dirty = append(x.f.dirty, x.p.key)
	x.f.mu.Unlock()
	return false
}

func newFetcher(m *Manager, s source) *fetcher {
	f := &fetcher{m: m, source: s, parts: map[Key]*followed{}, asked: map[Key]*followed{}}
	f.mu.Init(m.rt, "replica.fetcher")
	f.changed.Init(m.rt, "replica.fetcher.changed")
	return f
}

// copy lets the partition be copied in the leader epoch.
func (f *fetcher) copy(p *Partition, epoch int32) {
	f.mu.Lock()
	if x := f.parts[p.key]; x != nil && x.epoch == epoch && x.p == p {
		f.mu.Unlock()
		return
	}
	f.parts[p.key] = &followed{f: f, p: p, epoch: epoch}
	stuck.Resolve(f.m.events, p.refusal(0, nil))
	f.dirty = append(f.dirty, p.key)
	f.mu.Unlock()
	f.changed.Raise()
}

// drop ends the copying of the partition.
func (f *fetcher) drop(p *Partition) {
	f.mu.Lock()
	if x := f.parts[p.key]; x != nil && x.p == p {
		delete(f.parts, p.key)
		stuck.Resolve(f.m.events, p.refusal(0, nil))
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

func (f *fetcher) find(k Key) *followed {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.parts[k]
}

// due lists, in order, the partitions that the next request must visit: all, if it begins a session.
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

// awaken lets the task look at the metadata again. If the source has registered anew, it ends the
// request under way: after a power loss nothing resets that connection, and all partitions would wait
// for replica.socket.timeout.ms.
func (f *fetcher) awaken() {
	var stale Remote
	source := f.m.image.Load().Broker(f.source.broker)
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

// close wakes the task from a request; its group is stopping.
func (f *fetcher) close() {
	f.mu.Lock()
	remote := f.remote
	f.closed = true
	f.mu.Unlock()
	if remote != nil {
		remote.Close()
	}
}

// run copies until t's group stops.
func (f *fetcher) run(t *task.T) {
	for !t.Stopping() {
		seen := f.changed.Generation()
		if f.empty() {
			f.hangUp()
			f.changed.Wait(t, seen, clock.Never)
			continue
		}
		if now := t.Now(); now < f.notUntil {
			f.changed.Wait(t, seen, f.notUntil)
			if t.Now() < f.notUntil && f.failures > 1 {
				continue // whatever changed, the leader did not answer twice
			}
		}
		if len(f.lacking) > 0 {
			f.fetchHistories(t)
			continue
		}
		more := f.compose(t)
		if len(f.asked) == 0 {
			f.session.reset() // the request is not sent
			f.changed.Wait(t, seen, more)
			continue
		}
		f.fetch(t)
	}
	f.hangUp()
}

// hangUp ends the connection while there is nothing to copy.
func (f *fetcher) hangUp() {
	f.mu.Lock()
	remote := f.remote
	f.remote = nil
	f.mu.Unlock()
	if remote != nil {
		remote.Close()
	}
	f.session.id = 0
	f.session.reset()
	clear(f.asked)
	f.lacking = nil
	f.resolveFailure()
}

// compose fills in the request for those that can be asked for now, and returns when there
// will be more.
func (f *fetcher) compose(t *task.T) (more clock.Instant) {
	cfg, req := f.m.config(), &f.req
	more = clock.Never
	f.session.begin(req)
	due := f.due()
	f.revisit = due[:0]
	for _, k := range due {
		x := f.find(k)
		at, retry, ok := f.fetchable(t, x)
		if ok {
			x.asked, f.asked[k] = at, x
			f.session.include(req, k, toldPart{position: at, leaderEpoch: x.epoch, maxBytes: cfg.ReplicaFetchMaxBytes})
			continue
		}
		delete(f.asked, k)
		f.session.exclude(req, k)
		if retry != clock.Never {
			more, f.revisit = min(more, retry), append(f.revisit, k)
		}
	}
	req.Version = fetchVersion
	req.ReplicaID = -1
	req.ReplicaState = kmsg.NewFetchRequestReplicaState()
	req.ReplicaState.ID, req.ReplicaState.Epoch = f.m.self, f.m.brokerEpoch()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = cfg.ReplicaFetchWaitMaxMs, cfg.ReplicaFetchMinBytes, cfg.ReplicaFetchResponseMaxBytes
	if more != clock.Never {
		req.MaxWaitMillis = min(req.MaxWaitMillis, int32(max(more.Sub(t.Now()).Milliseconds(), 1)))
	}
	return more
}

// fetchable returns the position to fetch a partition from, or else when to try again. x is nil for
// a partition that was dropped.
func (f *fetcher) fetchable(t *task.T, x *followed) (at position, retry clock.Instant, ok bool) {
	now := t.Now()
	switch {
	case x == nil, x.given:
		return at, clock.Never, false
	case x.notUntil > now:
		return at, x.notUntil, false
	case f.throttled(x, now):
		return at, now.Add(throttlePause), false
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
	if f.giveUp(x, err); x.given {
		return at, clock.Never, false
	}
	return at, now.Add(f.pause(1)), false
}

// fetchVersion has topic ids, the diverging epoch, and the replica's state in a tag.
const fetchVersion = 17

// throttlePause is how long a throttled replica waits before it looks at the rate again.
const throttlePause = 100 * time.Millisecond

// throttled reports whether the replica must not be copied now: it is throttled, behind, and
// this broker has copied as much as it may.
func (f *fetcher) throttled(x *followed, now clock.Instant) bool {
	if rate, limited := x.p.copyRate(f.m.self); limited && x.p.behind() && f.m.copiesReceived.exceeded(rate, now) {
		return true
	}
	if !x.p.Settings().FollowerThrottled.Has(x.p.key.Partition, f.m.self) || !x.p.behind() {
		return false
	}
	return f.m.received.exceeded(f.m.config().FollowerThrottledRate, now)
}

// fetch asks the leader and acts on its answer.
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
	f.failures, f.notUntil = 0, 0
	f.moveLogStarts(t, r)
	var outside, moved []*followed
	for i := range r.Topics {
		topic := &r.Topics[i]
		for j := range topic.Partitions {
			p := &topic.Partitions[j]
			x := f.asked[Key{topic.TopicID, p.Partition}]
			if x == nil {
				continue
			}
			f.revisit = append(f.revisit, x.p.key)
			if f.take(t, x, p) == partition.AskOffsets {
				outside = append(outside, x)
			} else if x.movedToRemote(p.ErrorCode) {
				moved = append(moved, x)
			}
		}
	}
	if len(outside) > 0 {
		f.resolve(t, outside)
	}
	if len(moved) > 0 {
		f.restartFromRemote(t, moved)
	}
}

// do asks the leader at the address that the metadata has for it now.
func (f *fetcher) do(t *task.T, req kmsg.Request) (kmsg.Response, error) {
	image := f.m.image.Load()
	addr, ok := brokerAddr(image, f.source.broker, f.m.listener)
	if !ok {
		return nil, errNoAddress
	}
	f.mu.Lock()
	if f.remote == nil && !f.closed {
		f.remote, f.dialed = f.m.dial(f.source.String()), image.Broker(f.source.broker).Epoch
	}
	remote := f.remote
	f.mu.Unlock()
	if remote == nil {
		return nil, errMoved
	}
	f.m.watchdog.RequestBegan(f.source.broker)
	resp, err := remote.Do(t, addr, req, t.Now().Add(millis(int64(f.m.config().ReplicaSocketTimeoutMs))))
	f.m.watchdog.RequestEnded(f.source.broker, err)
	return resp, err
}

var (
	errNoAddress = errors.New("the metadata has no address for the leader")
	errSession   = errors.New("the leader does not know the fetch session")
)

// accept keeps the session in step with the leader's.
func (f *fetcher) accept(r *kmsg.FetchResponse) error {
	switch r.ErrorCode {
	case 0:
		f.session.answered(r.SessionID)
		return nil
	case kerr.FetchSessionIDNotFound.Code, kerr.InvalidFetchSessionEpoch.Code, kerr.FetchSessionTopicIDError.Code:
		if r.ErrorCode == kerr.FetchSessionIDNotFound.Code {
			f.session.id = 0
		}
		return errSession
	}
	return kerr.ErrorForCode(r.ErrorCode)
}

// failed lets the next request begin a session of its own, after a pause. A session that the
// leader forgot is no reason to pause, once.
func (f *fetcher) failed(t *task.T, err error) {
	f.session.reset()
	f.failures++
	if t.Stopping() || errors.Is(err, errMoved) {
		return
	}
	if !errors.Is(err, errSession) || f.failures > 1 {
		f.notUntil = t.Now().Add(f.pause(f.failures))
	}
	f.m.emit(FetcherFailed{Fetcher: f.source.String(), Err: err})
}

func (f *fetcher) resolveFailure() {
	if f.failures > 0 {
		stuck.Resolve(f.m.events, FetcherFailed{Fetcher: f.source.String()})
	}
}

// pause grows with every failure in a row, up to replica.fetch.backoff.ms.
func (f *fetcher) pause(failures int) time.Duration {
	most := millis(int64(f.m.config().ReplicaFetchBackoffMs))
	return most >> max(0, 5-failures)
}

// take lets one partition act on its answer.
func (f *fetcher) take(t *task.T, x *followed, p *kmsg.FetchResponseTopicPartition) partition.Step {
	a := partition.Answer{Code: p.ErrorCode, HighWatermark: p.HighWatermark, LogStart: p.LogStartOffset, ChecksStart: checksStart(p)}
	if p.DivergingEpoch.EndOffset >= 0 && p.DivergingEpoch.Epoch >= 0 {
		a.Diverges, a.DivergeEpoch, a.DivergeEnd = true, p.DivergingEpoch.Epoch, p.DivergingEpoch.EndOffset
	}
	x.p.countCopied(t, &f.m.copiesReceived, f.m.self, int64(len(p.RecordBatches)))
	if n := int64(len(p.RecordBatches)); n > 0 && x.p.Settings().FollowerThrottled.Has(x.p.key.Partition, f.m.self) {
		f.m.received.add(n, t.Now())
	}
	if restarted, err := x.restartIfOutdated(t, a, p.RecordBatches); restarted || err != nil {
		return f.after(t, x, partition.AskAgain, err, 0)
	}
	step, err := x.p.takeAnswer(t, x.epoch, x.asked, a, p.RecordBatches)
	return f.after(t, x, step, err, p.ErrorCode)
}

// checksStart reports whether the leader sent partition.ChecksStartTag.
func checksStart(p *kmsg.FetchResponseTopicPartition) (sent bool) {
	p.UnknownTags.Each(func(tag uint32, _ []byte) { sent = sent || tag == partition.ChecksStartTag })
	return sent
}

// after decides when a partition is asked for again.
func (f *fetcher) after(t *task.T, x *followed, step partition.Step, err error, code int16) partition.Step {
	cause := err
	if (errors.Is(err, storage.ErrCorrupt) || errors.Is(err, storage.ErrFull)) && !errors.Is(err, storage.ErrOffline) {
		step, err = partition.RetryLater, nil // a truncation waits for a repair, or for space
	}
	switch {
	case err != nil:
		f.giveUp(x, err)
		return partition.AwaitMetadata
	case step == partition.AwaitMetadata:
		f.abandon(x, x.p.refusal(code, nil))
	case step == partition.RetryLater:
		x.failures++
		x.notUntil = t.Now().Add(f.pause(x.failures))
	case step == partition.Append:
		if x.failures > 0 {
			stuck.Resolve(f.m.events, x.p.refusal(0, nil))
		}
		x.failures = 0
		return step
	default:
		return step
	}
	if step == partition.RetryLater && x.failures == 1 { // as when one of the two has newer metadata
		stuck.Pass(f.m.events, x.p.refusal(code, cause))
	} else {
		f.m.emit(x.p.refusal(code, cause))
	}
	return step
}

// giveUp leaves a partition alone until the metadata changes: its log is offline. One whose
// role or log changed meanwhile is looked at again, if it is still this fetcher's.
func (f *fetcher) giveUp(x *followed, err error) {
	if errors.Is(err, errMoved) {
		x.given = !x.p.follows(x.epoch)
		return
	}
	f.abandon(x, x.p.refusal(0, err))
	f.m.emit(x.p.refusal(0, err))
}

// abandon stops fetching a partition. It counts as failing until copy or drop replaces x.
func (f *fetcher) abandon(x *followed, why FetchRefused) {
	x.given = true
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.parts[x.p.key] == x && !errors.Is(why.Err, storage.ErrOffline) { // Failures reports an offline log
		stuck.Hold(f.m.events, why)
	}
}

func (p *Partition) refusal(code int16, err error) FetchRefused {
	return FetchRefused{Topic: p.topic, Partition: p.key.Partition, Code: code, Err: err}
}

// The timestamps that ask ListOffsets for the ends of a log.
const (
	latestTimestamp   = -1
	earliestTimestamp = -2
)

// resolve finds out where the leader's logs start and end, for those whose own end lies
// outside.
func (f *fetcher) resolve(t *task.T, outside []*followed) {
	starts, err := f.offsets(t, outside, earliestTimestamp)
	var ends map[Key]int64
	if err == nil {
		ends, err = f.offsets(t, outside, latestTimestamp)
	}
	if err != nil {
		f.failed(t, err)
	}
	for _, x := range outside {
		start, ok1 := starts[x.p.key]
		end, ok2 := ends[x.p.key]
		step := partition.RetryLater
		var failure error
		if ok1 && ok2 {
			if step, failure = x.p.takeOffsets(t, x.epoch, x.asked, start, end); failure == nil && step == partition.AskAgain && x.p.log.LogEndOffset() == x.asked.offset {
				step = partition.RetryLater // nothing changed here: the leader is to change
			}
		}
		f.after(t, x, step, failure, kerr.OffsetOutOfRange.Code)
	}
}

// offsets asks the leader for one end of the logs.
func (f *fetcher) offsets(t *task.T, of []*followed, timestamp int64) (map[Key]int64, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.ReplicaID = 7, f.m.self
	if timestamp == earliestLocalTimestamp {
		req.Version = 8
	}
	asked := map[string][]*followed{}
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
