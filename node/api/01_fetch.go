package api

// Fetch reads batches from the requested partitions.
//
//	4  isolation level, aborted transactions (0-3 were removed)
//	5  log start offset          7  sessions             9  current leader epoch
//	10 zstd                      11 rack                 12 flexible; diverging epoch
//	13 topic ids                 15 replica state in a tag
//	16 endpoints of the leaders that the reply names     17 directory id    18 follower's HW
//
// A request that finds fewer than min_bytes waits in the purgatory for up to max_wait_ms. Batches are passed
// to the connection as file ranges, which it sends from the page cache.

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/internal/security/acl"
	"seedlog/node/meta"
	"seedlog/node/replica"
	"seedlog/storage"
)

// fetchOp is one Fetch request from its decoding to its reply.
type fetchOp struct {
	fetchRequest
	s        *Service
	home     *free[fetchOp]
	image    *meta.Image
	listener string
	hints    leaderHints
	session  *fetchSession
	full     bool // the response includes every partition, changed or not
	targets  []fetchTarget
	results  []fetchResult // one for each target
	out      fetchReply
	unknown  string // the last unknown topic name that was copied from the frame
	held     hold

	caller       *caller
	falseReplica bool // the request has a replica id, but its principal lacks CLUSTER_ACTION
	overQuota    bool // the client is so far over its quota that it gets no records
	remote       bool // the last read found records in tiered storage
	loading      bool // the last read found no records, and a download from tiered storage is pending

	// The following fields are used while the request waits.
	rackKept []byte // a copy of the rack, which outlives the frame
	delayed  replica.Delayed
	watch    []*replica.Watchers
	need     int64 // the bytes by which the last read fell short of min_bytes
	woken    task.Signal
	ready    bool
}

// fetchTarget is one partition that a Fetch request reads, with or without a session.
type fetchTarget struct {
	asked *fetchPart
	memo  *sessionPart // nil without a session
	topic string
	idle  bool // the session may skip the partition until it changes
	lastRead
}

// lastRead is the state of a partition when it was last read.
type lastRead struct {
	part   *replica.Partition // nil if the partition could not be resolved
	epoch  int32
	leads  bool // this broker was the leader
	bound  storage.Bound
	bytes  int64 // the value of Replica.BytesAppended
	end    int64 // the offset up to which the client could read
	hidden bool  // the log had records beyond End, which BytesAppended already includes
	muted  bool  // replication is throttled, so new records do not end the wait

	loading bool  // a download from tiered storage is pending
	loads   int64 // the value of Replica.RemoteLoads
}

func (s *Service) fetchRequest(t *task.T, r *conn.Request, reply *conn.Reply) {
	home := s.fetches.Of(t.Number())
	op := home.get()
	op.s, op.home = s, home
	if !op.ready {
		op.woken.Init(s.RT, "api.fetchOp")
		op.ready = true
	}
	if err := op.decodeHeld(t, r); err != nil {
		op.recycle()
		s.malformed(r, reply, err)
		return
	}
	op.listener = r.Conn.Listener()
	op.caller = callerOf(r)
	op.authorizeReplica()
	op.limitToQuota(t)
	op.out = fetchReply{version: r.Version, cuts: op.out.cuts[:0], results: op.out.results[:0]}
	if code := op.openSession(t.Now()); code != 0 {
		op.out.code = code
		op.send(t, r, reply)
		return
	}
	op.selectRequested()
	deadline := r.Received.Add(millis(min(int64(max(op.maxWaitMs, 0)), op.waitMaxMs())))
	for !op.read(t) && t.Now() < op.until(r.Received, deadline) {
		op.release()
		op.leaveFrame(r, reply)
		r.Conn.Flush(t)
		if !op.wait(t, op.until(r.Received, deadline)) {
			op.closeSession()
			reply.Close("stopping")
			return // op may still be in the purgatory, so it must not be recycled
		}
		if op.session.ends() {
			deadline = t.Now()
		}
		op.s.refreshACLs(op.caller)
		op.authorizeReplica()
	}
	op.choose()
	op.count(t)
	op.closeSession()
	op.send(t, r, reply)
}

// openSession finds or begins the session that the request belongs to.
func (op *fetchOp) openSession(now clock.Instant) int16 {
	cache := &op.s.sessions
	op.session, op.full = nil, true
	switch op.sessionEpoch {
	case sessionEpochFinal, sessionEpochInitial:
		if op.sessionID != 0 {
			cache.end(op.sessionID)
		}
		if op.sessionEpoch == sessionEpochInitial && len(op.parts) > 0 && !op.longNames() {
			op.session = cache.begin(len(op.parts), op.fromReplica() && !op.falseReplica, op.caller.owner, now)
		}
		if op.session != nil {
			op.session.byID = op.version >= 13
			op.session.update(&op.fetchRequest)
			op.out.sessionID = op.session.id
		}
		return 0
	}
	if op.longNames() { // a full request is answered without a session
		return kerr.FetchSessionIDNotFound.Code
	}
	session, stale := cache.resume(op.sessionID, op.sessionEpoch, now)
	switch {
	case stale:
		return kerr.InvalidFetchSessionEpoch.Code
	case session == nil:
		return kerr.FetchSessionIDNotFound.Code
	case session.byID != (op.version >= 13):
		cache.release(session)
		return kerr.FetchSessionTopicIDError.Code
	}
	session.update(&op.fetchRequest)
	op.session, op.full = session, false
	if len(session.parts) > 0 {
		op.out.sessionID = session.id
	}
	return 0
}

// longNames tells whether a name is longer than any topic's: there is no session then, which would
// keep it.
func (op *fetchOp) longNames() bool {
	return slices.ContainsFunc(op.parts, func(p fetchPart) bool { return len(p.name) > sessionNameMax })
}

func (op *fetchOp) closeSession() {
	if op.session != nil {
		op.session.finish(op.targets)
		op.s.sessions.release(op.session)
		op.session = nil
	}
}

// selectRequested lists the partitions of a request that has no session.
func (op *fetchOp) selectRequested() {
	if op.session != nil {
		return
	}
	for i := range op.parts {
		op.targets = append(op.targets, fetchTarget{asked: &op.parts[i]})
	}
}

// selectActive lists the active partitions of the session. During a request the list only grows.
func (op *fetchOp) selectActive(now clock.Instant) {
	op.targets = op.targets[:0]
	for _, p := range op.session.activate(op.view(), now) {
		op.targets = append(op.targets, fetchTarget{asked: &p.asked, memo: p, topic: p.key.topic})
	}
}

// read reads every target and reports whether the response can be sent now.
func (op *fetchOp) read(t *task.T) bool {
	if op.fromReplica() && !op.falseReplica {
		defer op.s.Replicas.BeginFollowerRead(t, op.replicaID).End(t)
	}
	op.image = op.s.Image()
	empty := len(op.parts) == 0
	if op.session != nil {
		op.selectActive(t.Now())
		empty = len(op.session.parts) == 0
	}
	for len(op.results) < len(op.targets) {
		op.results = append(op.results, fetchResult{})
	}
	left := int64(max(min(op.maxBytes, op.s.Config().FetchMaxBytes), 0))
	got, failed := int64(0), false
	op.remote, op.loading = false, false
	for i := range op.targets {
		target, result := &op.targets[i], &op.results[i]
		result.reset()
		code := op.resolve(target, result)
		if code == 0 {
			code = op.readOne(t, target, result, left, got == 0 && !op.overQuota)
		}
		if code != 0 {
			op.fail(target, result, code)
		}
		failed = failed || code != 0 || result.diverges || result.elsewhere
		got += result.data.Size
		left = max(left-result.data.Size, 0)
	}
	op.need = int64(min(op.minBytes, op.maxBytes, op.s.Config().FetchMaxBytes)) - got
	if op.loading = op.loading && got == 0; op.loading {
		op.need = max(op.need, 1)
	}
	return failed || op.need <= 0 || empty || op.remote
}

// resolve finds the topic and the replica.
func (op *fetchOp) resolve(target *fetchTarget, result *fetchResult) int16 {
	target.part, target.loading = nil, false
	result.index = target.asked.index
	var topic *meta.Topic
	if op.version >= 13 {
		result.id = target.asked.id
		if topic = op.image.TopicByID(target.asked.id); topic == nil && !op.falseReplica {
			return kerr.UnknownTopicID.Code
		}
	} else {
		if target.topic == "" {
			target.topic = op.nameOf(target.asked.name)
		}
		result.topic = target.topic
		topic = op.image.Topic(target.topic)
	}
	if code := op.authorize(topic, target.topic); code != 0 {
		return code
	}
	if topic.Partition(result.index) == nil {
		return kerr.UnknownTopicOrPartition.Code
	}
	if !op.fromReplica() && op.s.gaveUp(topic.Partition(result.index)) {
		return kerr.NotLeaderForPartition.Code
	}
	part, code := op.s.hosted(op.image, replica.Key{Topic: topic.ID, Partition: result.index})
	if code != 0 {
		return code
	}
	if op.forRepair(target) {
		target.part = part
		return 0
	}
	if memo := target.memo; memo != nil {
		memo.subscription.Subscribe(&part.Appended, memo)
	}
	epoch, leads, err := part.Serves(target.asked.currentEpoch, op.anyReplica())
	if err == nil && op.fromReplica() {
		err = op.checkReplica(part, target)
	}
	if err != nil {
		return errorCode(err)
	}
	target.part, target.epoch, target.leads = part, epoch, leads
	return 0
}

// authorize checks READ for a consumer. topic is nil if the name is unknown.
func (op *fetchOp) authorize(topic *meta.Topic, name string) int16 {
	switch {
	case op.falseReplica:
		return kerr.TopicAuthorizationFailed.Code
	case op.fromReplica():
		return 0
	case topic != nil:
		name = topic.Name
	}
	return op.caller.authorizeData(acl.Read, name)
}

// nameOf returns a topic name from the frame as a string that outlives the frame. A known topic uses the
// metadata's string. An unknown name is copied once for all of its partitions.
func (op *fetchOp) nameOf(frame []byte) string {
	if topic := op.image.Topic(unsafeText(frame)); topic != nil {
		return topic.Name
	}
	if op.unknown != unsafeText(frame) {
		op.unknown = string(frame)
	}
	return op.unknown
}

func (op *fetchOp) readOne(t *task.T, target *fetchTarget, result *fetchResult, left int64, minOne bool) int16 {
	if op.forRepair(target) {
		return op.readForRepair(t, target, result, left)
	}
	if op.sendElsewhere(target, result) {
		return 0
	}
	bound := op.bound(target)
	result.aborted = bound == storage.ToLastStable
	target.bytes = target.part.BytesAppended()
	limit := int32(min(int64(max(target.asked.maxBytes, 0)), left))
	known := op.diverged(target, result)
	if target.muted = op.throttled(t, target); target.muted {
		limit, minOne = 0, false
	}
	err := op.compareEpochless(t, target, result)
	if err != nil {
		return errorCode(err)
	}
	if result.diverges {
		err = op.look(target, result)
	} else if err = target.part.Log().Read(t, target.asked.offset, limit, bound, minOne, &result.data); errors.Is(err, storage.ErrOffsetOutOfRange) {
		err = op.outside(target, result, err)
	} else if err == storage.ErrNotLocal {
		err = op.readRemote(t, target, result, limit, minOne)
	}
	if err == nil && !known {
		err = errUnknownEpoch
	}
	if err == nil {
		err = op.settle(t, target, result)
	}
	if err != nil {
		return errorCode(err)
	}
	result.hw, result.lso, result.logStart = result.data.HighWatermark, result.data.LastStableOffset, result.data.LogStartOffset
	target.bound, target.end = bound, end(bound, &result.data)
	target.hidden = result.data.NextOffset > target.end
	return 0
}

// bound returns how far in the log the client may read.
func (op *fetchOp) bound(target *fetchTarget) storage.Bound {
	switch {
	case op.fromReplica():
		return target.part.ReplicaBound()
	case op.readCommitted:
		return storage.ToLastStable
	}
	return storage.ToHighWatermark
}

// end returns the offset at which the bound stood during the read f.
func end(b storage.Bound, f *storage.Fetched) int64 {
	switch b {
	case storage.ToLogEnd:
		return f.LogEndOffset
	case storage.ToSynced:
		return f.SyncedEnd
	case storage.ToLastStable:
		return f.LastStableOffset
	}
	return f.HighWatermark
}

// outside handles a read that failed with storage.ErrOffsetOutOfRange. An offset between the client's bound
// and the log end is valid, and yields no records yet. On a follower, an offset beyond the log end is only
// unavailable if the leader has committed it.
func (op *fetchOp) outside(target *fetchTarget, result *fetchResult, err error) error {
	log := target.part.Log()
	switch {
	case target.asked.offset < log.LogStartOffset():
		return err
	case target.asked.offset <= log.LogEndOffset():
		return op.look(target, result)
	case !target.leads && target.part.CommittedElsewhere(target.asked.offset):
		return errOffsetNotAvailable
	}
	return err
}

// look fills in the log's offsets without reading records. It accepts a fetch offset beyond the log end,
// because a log that has diverged may be longer than this one.
func (op *fetchOp) look(target *fetchTarget, result *fetchResult) error {
	o := target.part.Log().Offsets()
	result.data.Release()
	result.data.HighWatermark, result.data.LastStableOffset, result.data.LogStartOffset = o.HighWatermark, o.LastStable, o.LogStart
	result.data.LogEndOffset, result.data.SyncedEnd, result.data.NextOffset = o.LogEnd, o.SyncedEnd, o.Next
	if target.asked.offset < o.LogStart {
		return storage.ErrOffsetOutOfRange
	}
	return nil
}

func (op *fetchOp) fail(target *fetchTarget, result *fetchResult, code int16) {
	result.data.Release()
	result.code = code
	result.hw, result.lso, result.logStart = -1, -1, -1
	if op.version < 16 || !op.s.givesHint(code) {
		return
	}
	k := replica.Key{Topic: target.asked.id, Partition: result.index}
	result.leader, result.leaderEpoch, result.tellLeader = op.hints.hint(op.image, k, op.listener)
}

// choose adds the results to the response. An incremental response gets only those that changed.
func (op *fetchOp) choose() {
	for i := range op.targets {
		result := &op.results[i]
		memo := op.targets[i].memo
		changed := memo == nil || memo.changed(result)
		if op.full || changed {
			op.out.results = append(op.out.results, result)
		}
		if memo == nil {
			continue
		}
		op.targets[i].idle = op.idle(&op.targets[i], result)
		if !op.full && result.data.Size > 0 {
			op.session.moveToEnd(memo) // so that max_bytes starves no partition
		}
	}
}

// changed remembers a result and reports whether an incremental response must include it. A client ignores the
// high watermark that comes with an error or a diverging epoch, so the next response repeats it even if it has
// not moved.
func (p *sessionPart) changed(r *fetchResult) bool {
	changed := r.data.Size > 0 || r.hw != p.hw || r.logStart != p.logStart || r.diverges || r.code != 0 || r.elsewhere
	p.hw, p.logStart = r.hw, r.logStart
	if r.code != 0 || r.diverges {
		p.hw = -1
	}
	return changed
}

func (op *fetchOp) send(t *task.T, r *conn.Request, reply *conn.Reply) {
	op.out.throttleMs = op.s.throttle(t, r, op.chargeQuota(t))
	if op.version >= 16 {
		op.out.endpoints = op.hints.endpoints
	}
	buf, parts := op.out.encode(reply.Buffer(), reply.Parts())
	reply.Keep(buf)
	reply.Send(parts)
	op.recycle()
}

// recycle clears op and returns it to its pool, unless its slices have grown too large to keep.
func (op *fetchOp) recycle() {
	clear(op.parts)
	clear(op.forgotten)
	clear(op.targets)
	clear(op.watch)
	clear(op.out.results)
	for i := range op.targets {
		op.results[i].reset()
	}
	op.targets = op.targets[:0]
	op.rack, op.unknown, op.caller = nil, "", nil
	if cap(op.rackKept) > keepParts {
		op.rackKept = nil
	}
	op.image, op.hints.endpoints, op.out.endpoints = nil, op.hints.endpoints[:0], nil
	op.held.end()
	if max(cap(op.parts), cap(op.forgotten), cap(op.results)) <= keepParts {
		op.home.put(op)
	}
}
