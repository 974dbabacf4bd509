package api

// Produce appends one batch to each requested partition.
//
// Changes by version:
//
//	3  batches of magic 2, transactional id     4  (KAFKA_STORAGE_ERROR)
//	5  log start offset in the response         7  zstd
//	8  per-record errors, error messages        9  flexible
//	10 the current leader and its endpoint, if another broker leads
//	11-12 transactions v2 (errors, implicit add)               13 topic ids
//
// As in Kafka, versions 0-2 are advertised but rejected: librdkafka compresses only if the broker advertises
// version 0 (KAFKA-18659).
//
// With acks=0 there is no response, and an error closes the connection. With acks=1 the response follows the
// append, and with acks=all it waits for the high watermark to pass the batch. If flush.messages requires a
// sync, both also wait for the sync. Just before a planned leader change, acks=1 also waits for the followers; see
// package handover. replica.Purgatory has the overview of these waits.

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/api/internal/wire"
	"seedlog/node/api/redirect"
	"seedlog/node/conn"
	"seedlog/node/limits/throttle"
	"seedlog/node/meta"
	"seedlog/node/metrics"
	"seedlog/node/mirror/manager"
	"seedlog/node/replica"
	"seedlog/node/security/acl"
	"seedlog/node/txn/txnrpc"
	"seedlog/storage"
	"seedlog/storage/record"
)

const (
	acksNone   = 0
	acksLeader = 1
	acksAll    = -1
)

// produceZstd is the first version of Produce that supports zstd.
const produceZstd = 7

// inflatedMaxBytes limits the decompressed size of a batch, and thus the work that the batch can cause.
const inflatedMaxBytes = 1 << 30

// recordErrorsMax limits the per-record errors in one response.
const recordErrorsMax = 1024

// newLogsWait is how long a request with acks=0 waits for the logs of new partitions.
const newLogsWait = 30 * time.Second //fixed: records are dropped after it

// adminClient is the client id that may write to internal topics, as in Kafka.
const adminClient = "__admin_client"

// produceHandler serves Produce. Its pools, its budget and its codecs have their own locks, and nothing else changes.
type produceHandler struct {
	Env
	checked    bool // the result of task.Checked
	replicas   *replica.Manager
	partitions localPartitions
	txns       *txnrpc.Broker
	producers  *throttle.Producers
	mirrors    *manager.Manager
	clients    clientTracker
	responder  responder
	memory     *requestMemory

	batches batchValidator
	wide    budget // see wide.go
	pools   task.Shards[freeList[produceOp]]
}

func newProduceHandler(d *BrokerDeps, s *Service) *produceHandler {
	h := &produceHandler{
		Env: d.Env, checked: s.checked, replicas: d.Replicas, partitions: d.partitions(), txns: d.Txns, producers: d.Producers, mirrors: d.Mirrors,
		clients: d.clientTracker(), responder: s.responder, memory: &s.memory,
	}
	h.batches.budget = &s.memory.general
	h.batches.codecs.init(d.RT, d.Config().MemoryLimit())
	// This budget has no queue, because a queued Produce would hold frame memory that followers' fetches may need.
	h.wide.initForClients(&d.Deps, "wide Produce requests", 0)
	initFreeLists(&h.pools, d.RT, "api.produces")
	return h
}

// produceOp holds the state of one Produce request, from decoding until the response is sent.
type produceOp struct {
	wire.ProduceRequest[appendState]
	handler      *produceHandler
	pool         *freeList[produceOp]
	reply        *conn.Reply
	image        *meta.Image
	listener     string
	owner        string
	admin        bool
	hints        leaderHints
	recordErrors int // the number of per-record errors in the response so far
	held         reservation
	delayed      replica.Delayed
	watch        []*replica.Watchers
	pending      task.Int64 // where Ready begins in Parts; any value is valid
	producers    newProducers
	logsDeadline clock.Instant // the end of newLogsWait; set only with acks=0
	client       *redirect.Client
	timer        produceTimer

	// The appends of a request overlap once one of them has waited for a sync. They take mu only after a failure.
	caller     *caller
	appendStep func(*task.T, int) // appendPart, bound once so that a request allocates nothing for it
	mu         task.Mutex         // guards hints, recordErrors and caller.refused during the appends
	anyRefused task.Bool          // true if caller.refused may hold a batch
}

type producePart = wire.ProducePart[appendState]

// appendState is the handler's state for one partition of a Produce request.
type appendState struct {
	topic *meta.Topic   // nil if the topic is unknown, and after noteWrites
	txn   *txnrpc.Write // set for a transactional batch

	part     *replica.Partition // the replica to wait for, or nil if the result is final
	required int64              // the offset up to which the log must be committed or synced
	epoch    int32              // the leader epoch of the append

	// With acks=1, the response waits for these instead of the high watermark.
	mustSync  bool          // the leader's sync
	heldUntil clock.Instant // if not 0, the followers' fetches, until this time

	// These serve only the metrics.
	traffic    *metrics.Traffic // nil if the partition is not hosted here
	idempotent bool             // the batch has a producer ID
	syncWait   time.Duration    // how long the append itself waited for a sync
	awaitsSync bool             // the response needs the leader's sync, either directly or for the high watermark
}

// produce handles a Produce request. It appends all batches before it returns, which keeps a connection's requests in
// order. The response may follow later, from the purgatory.
func (h *produceHandler) produce(t *task.T, r *conn.Request, reply *conn.Reply) {
	pool := h.pools.Of(t.Number())
	op := pool.get()
	op.handler = h
	op.pool = pool
	op.reply = reply
	op.owner = callerOf(r).owner

	if err := op.reserveAndDecode(t, r.Body, r.Version); err != nil {
		op.recycle()
		h.memory.malformed(r, reply, err)
		return
	}

	op.image = h.Image()
	op.listener = r.Conn.Listener()
	op.admin = clientID(r) == adminClient
	op.client = h.clients.noteUse(r, redirect.Leader)

	// Decide what the client may write. A refusal is only noted here, and becomes the error of each partition in
	// appendAll.
	c := callerOf(r)
	if c.Restricted() {
		op.authorize(c)
	}
	if !op.Transactional && slices.ContainsFunc(op.Parts, inTxn) {
		op.refuse(kerr.TransactionalIDAuthorizationFailed.Code)
	}
	op.admitProducers(c)

	// The coordinator must know a transaction's partitions before their batches are appended, or it would send them no
	// marker.
	if op.Transactional && !op.producers.refused {
		r.Conn.Prompt() // do not hold this response back for batching: the next request may block on the coordinator
		op.enlist(t)
	}
	// The ID points into the request's frame, which op may outlive.
	op.TxnID = nil

	// Append the batches. With acks=0, all partitions share one deadline for logs that are still being created.
	if op.Acks == acksNone {
		op.logsDeadline = t.Now().Add(newLogsWait)
	}
	op.appendAll(t, c)
	op.noteWrites(r)
	op.confirmMirrors(t, r)
	op.timer.appended(t, h.Metrics, r.Received, op.Parts)

	// Charge the quotas now, because finish may encode the response and release the request's body. The connection is
	// muted for the longest of the delays. A request with acks=0 is exempt from the quota of request time.
	c.exempt = op.Acks == acksNone
	mute, throttleMs := op.chargeProducers(t, r)
	op.ThrottleMs = max(throttleMs, h.responder.chargeProduce(t, r, mute))

	// This must come last: once the response is sent, possibly by another task, op belongs to the next request.
	op.finish()
}

// authorize sets Denied on the topics that the client is not allowed to write to. If any batch is
// transactional, the client also needs WRITE on the transactional id.
func (op *produceOp) authorize(c *caller) {
	var denied int16
	if op.Transactional && !c.Can(acl.Write, acl.TransactionalID(unsafeText(op.TxnID))) && slices.ContainsFunc(op.Parts, inTxn) {
		denied = c.Authorize(acl.Write, acl.TransactionalID(string(op.TxnID)))
	}
	for i := range op.Topics {
		topic := &op.Topics[i]
		if denied != 0 {
			topic.Denied = denied
		} else if op.Version < 13 {
			topic.Denied = c.authorizeData(acl.Write, unsafeText(topic.RawName))
		} else if found := op.lookup(topic); found != nil {
			topic.Denied = c.authorizeData(acl.Write, found.Name)
		}
	}
}

// resolve returns the topic's metadata, or nil if the topic is unknown. Below version 13 it also sets
// topic.Name to a string that, unlike RawName, outlives the request frame.
func (op *produceOp) resolve(topic *wire.ProduceTopic) *meta.Topic {
	if op.Version >= 13 {
		return op.image.TopicByID(topic.ID)
	}

	found := op.image.Topic(unsafeText(topic.RawName))
	if found != nil {
		topic.Name = found.Name
	} else {
		// The name must be copied. A request that waits releases its frame before the response is encoded.
		topic.Name = string(topic.RawName)
	}
	topic.RawName = nil
	return found
}

// appendAll appends the batches. Those of one partition keep their order.
func (op *produceOp) appendAll(t *task.T, c *caller) {
	if op.appendStep == nil {
		op.appendStep = op.appendPart
		op.mu.Init(op.handler.RT, "api.produceOp")
	}
	op.caller = c
	if c.refused.Holds() {
		op.anyRefused.Store(true)
	}

	part := 0
	for i := range op.Topics {
		found := op.resolve(&op.Topics[i])
		for range op.Topics[i].Count {
			op.Parts[part].State.topic = found
			part++
		}
	}

	type key struct {
		topic *meta.Topic
		index int32
	}
	task.OverlapByKey(t, "append", len(op.Parts), func(i int) key { return key{op.Parts[i].State.topic, op.Parts[i].Index} }, op.appendStep)

	op.caller = nil
	if op.anyRefused.Load() {
		op.anyRefused.Store(false)
	}
}

// appendPart appends the batch of op.Parts[i], and notes a refusal.
func (op *produceOp) appendPart(t *task.T, i int) {
	p := &op.Parts[i]
	topic := &op.Topics[p.Topic]
	found := p.State.topic
	op.append(t, op.caller, topic, found, p)
	if p.Code != 0 {
		op.hideUndeleting(found, p) // first, because only a retriable refusal keeps later batches from overtaking
		op.countRefused(found, p)
		now := t.Now()
		op.mu.Lock()
		order{op.caller, topic, found, p}.noteRefusal(now, op.handler.Config().ProducerIDExpirationMs)
		op.mu.Unlock()
		op.anyRefused.Store(true)
	}
}

// append validates and appends the batch of one partition.
func (op *produceOp) append(t *task.T, c *caller, topic *wire.ProduceTopic, found *meta.Topic, p *producePart) {
	part, code := op.target(found, p)
	if code == kerr.NotLeaderForPartition.Code && op.Acks == acksNone && found.Partition(p.Index).Leader == op.handler.NodeID {
		// The logs of many new partitions are created in the background, and this producer will not retry.
		op.handler.replicas.AwaitLogs(t, found.ID, op.logsDeadline)
		part, code = op.target(found, p)
	}
	if code != 0 {
		p.Fail(code, "")
		op.hint(found, p)
		return
	}

	// A batch that directly follows a refused one must not overtake it, or the refused batch could never be stored.
	followsRefusal := false
	if op.anyRefused.Load() {
		now := t.Now()
		op.mu.Lock()
		followsRefusal = order{c, topic, found, p}.keep(now, part)
		op.mu.Unlock()
	}
	if op.producers.refused {
		// KafkaJS does not retry this code. Its retries assign keyless records to other partitions, and can lose them.
		p.Fail(kerr.ThrottlingQuotaExceeded.Code, tooManyProducers)
		return
	}

	settings := part.Settings()
	limits := record.Limits{
		MaxBytes:         settings.MaxMessageBytes,
		NowMs:            t.UnixMilli(),
		BeforeMaxMs:      settings.TimestampBeforeMaxMs,
		AfterMaxMs:       settings.TimestampAfterMaxMs,
		RequireKey:       settings.CleanupCompact,
		ProduceVersion:   op.Version,
		InflatedMaxBytes: inflatedMaxBytes,
	}
	if settings.LogAppendTime {
		limits.TimestampType = record.LogAppendTime
	}
	batch, info, err := op.admit(t, c, found, p.Records, limits, settings)
	p.State.idempotent = err == nil && info.Header.HasProducerID()
	if p.State.idempotent && !part.Log().Producers().Has(info.Header.ProducerID) {
		defer op.producers.note(p, info.Header.ProducerID)
	}

	refusedByCoordinator := p.State.txn != nil && p.State.txn.Code != 0 // as in Kafka, this comes before an error in the records
	if refusedByCoordinator || (err == nil && info.Header.IsTransactional()) {
		op.appendTxn(t, p, batch, followsRefusal)
		op.hint(found, p)
		return
	}
	if err != nil {
		p.Fail(errorCode(err), err.Error())
		var bad *record.ValidationError
		if errors.As(err, &bad) {
			op.mu.Lock()
			p.RecordErrors = bad.Records[:min(len(bad.Records), recordErrorsMax-op.recordErrors)]
			op.recordErrors += len(p.RecordErrors)
			op.mu.Unlock()
		}
		return
	}
	if followsRefusal {
		if err := part.CheckSuccessor(batch); err != nil {
			p.Fail(errorCode(err), err.Error())
			op.hint(found, p)
			return
		}
	}

	done, epoch, err := part.Append(t, batch, storage.Client, op.Acks == acksAll)
	if err != nil {
		p.Fail(errorCode(err), err.Error())
		op.hint(found, p)
		return
	}
	op.appended(t, p, part, &done, epoch)
}

// target returns the local replica to which p's batch is to be appended, or the error code with which to
// reject the batch.
func (op *produceOp) target(found *meta.Topic, p *producePart) (*replica.Partition, int16) {
	switch {
	case op.Topics[p.Topic].Denied != 0:
		return nil, op.Topics[p.Topic].Denied
	case found == nil && op.Version >= 13:
		return nil, kerr.UnknownTopicID.Code
	case found.Partition(p.Index) == nil:
		return nil, kerr.UnknownTopicOrPartition.Code
	case op.Version < produceZstd && usesZstd(p.Records):
		return nil, kerr.UnsupportedCompressionType.Code
	case op.Acks < acksAll || op.Acks > acksLeader:
		return nil, kerr.InvalidRequiredAcks.Code
	case isInternal(found.Name) && !op.admin:
		return nil, kerr.InvalidTopicException.Code
	case len(p.Records) == 0:
		return nil, kerr.InvalidRecord.Code
	case op.handler.partitions.selfFencedFor(found.Partition(p.Index)):
		return nil, kerr.NotLeaderForPartition.Code
	}
	return op.handler.partitions.localReplica(op.image, replica.Key{Topic: found.ID, Partition: p.Index})
}

func usesZstd(batch []byte) bool {
	h, err := record.ParseHeader(batch)
	return err == nil && h.Codec() == record.Zstd
}

func (op *produceOp) hint(found *meta.Topic, p *producePart) {
	if found != nil && op.Version >= 10 && op.handler.partitions.givesHint(p.Code) {
		op.mu.Lock()
		defer op.mu.Unlock()
		p.Leader, p.LeaderEpoch, p.HasLeader = op.hints.hint(op.image, replica.Key{Topic: found.ID, Partition: p.Index}, op.listener)
	}
}

// appended stores the offsets of an appended batch in p, and notes whether the response must wait until the
// batch is committed or synced.
func (op *produceOp) appended(t *task.T, p *producePart, part *replica.Partition, done *storage.AppendInfo, epoch int32) {
	p.BaseOffset = done.BaseOffset
	p.AppendTimeMs = done.LogAppendTimeMs
	p.LogStart = done.LogStartOffset
	countAccepted(p, part, done.LastOffset-done.BaseOffset+1)

	// A retry that the log has recognized as a duplicate waits like a new batch. Its offsets are those of the original,
	// which may not be committed or synced yet.
	p.State.required = done.LastOffset + 1
	p.State.epoch = epoch
	p.State.syncWait = done.SyncWait
	p.State.awaitsSync = done.MustSync && (op.Acks == acksLeader || part.Settings().FlushMessages == 1)
	switch {
	case op.Acks == acksAll:
		p.State.part = part
	case op.Acks == acksLeader:
		// If flush.messages requires a sync, acks=1 waits for it too. Otherwise a power failure could lose the
		// acknowledged batch.
		p.State.mustSync = done.MustSync
		if until := part.Hold.Until(); until != 0 && t.Now() < until {
			p.State.heldUntil = until
		}
		if p.State.mustSync || p.State.heldUntil != 0 {
			p.State.part = part
		}
	}
}

// finish sends the response, or parks the request in the purgatory until the response is ready.
func (op *produceOp) finish() {
	if op.Acks == acksNone {
		op.finishUnacknowledged()
		return
	}
	if op.Ready() {
		op.Complete(false)
		return
	}

	// A commit after the call of Ready above is not missed, because Watch calls Ready again.
	op.watch = op.watch[:0]
	for i := range op.Parts {
		op.Parts[i].Records = nil // points into the frame, which is released below
		if op.Parts[i].State.part != nil {
			op.watch = append(op.watch, &op.Parts[i].State.part.Committed)
		}
	}
	op.timer.beginWait(op.Parts, op.Acks)

	// Release the frame first, so that a long wait does not keep other requests from its memory. After Watch, another
	// task may have sent the response and recycled op.
	op.reply.ReleaseBody()
	op.handler.replicas.Purgatory().Watch(&op.delayed, op, op.deadline(op.timer.appendedAt), op.watch...)
}

// deadline returns until when the request may wait, if its timeout begins at the given time. That timeout does not
// apply to a hold, because Kafka would not time such a write out.
func (op *produceOp) deadline(from clock.Instant) clock.Instant {
	until := from
	timeout := from.Add(millis(int64(max(op.TimeoutMs, 0))))
	for i := range op.Parts {
		state := &op.Parts[i].State
		if op.Acks == acksAll || state.mustSync {
			until = max(until, timeout)
		}
		until = max(until, state.heldUntil)
	}
	return until
}

// finishUnacknowledged ends an acks=0 request. Closing the connection is the only way to report an error.
func (op *produceOp) finishUnacknowledged() {
	op.countErrors()
	code := int16(0)
	for i := range op.Parts {
		if c := op.Parts[i].Code; c != 0 {
			code = c
		}
	}
	if code == 0 {
		op.reply.None()
	} else {
		op.reply.Close("produce with acks=0 failed: " + kerr.ErrorForCode(code).Error())
	}
	op.recycle()
}

// Ready implements replica.Operation. It reports whether every partition has a final result. It runs after
// each partition's commit, so it begins at the partition that was pending last time.
func (op *produceOp) Ready() bool {
	op.timer.noteSyncs(op.handler.RT, op.Parts)
	from := int(op.pending.Load())
	for n := range op.Parts {
		i := (from + n) % len(op.Parts)
		if _, stage := produceOutcome(&op.Parts[i]); stage != writeFinal {
			if i != from {
				op.pending.Store(int64(i))
			}
			return false
		}
	}
	return true
}

// writeStage says what an appended batch still waits for.
type writeStage uint8

const (
	writePending writeStage = iota // its commit or sync
	writeHeld                      // only its release by a hold
	writeFinal                     // nothing
)

// produceOutcome returns the partition's error code, which is valid in the stage writeFinal.
func produceOutcome(p *producePart) (code int16, _ writeStage) {
	a := &p.State
	if a.part == nil {
		return p.Code, writeFinal
	}

	// Read the sync before the role. A replica that has lost its leadership may have truncated the batch, and then the
	// synced offset belongs to other records.
	synced := !a.mustSync || a.part.Synced(a.required)
	released := true
	if a.heldUntil != 0 {
		var err error
		if released, err = a.part.Hold.Released(a.required, a.epoch); err != nil {
			return errorCode(err), writeFinal
		}
	}
	if a.heldUntil != 0 || (a.mustSync && a.part.Leads(a.epoch)) {
		switch {
		case !synced:
			return 0, writePending
		case !released:
			return 0, writeHeld
		}
		return 0, writeFinal
	}

	done, err := a.part.CommittedTo(a.required, a.epoch)
	if !done {
		return 0, writePending
	}

	code = errorCode(err)
	if code == kerr.NotEnoughReplicas.Code {
		code = kerr.NotEnoughReplicasAfterAppend.Code
	}
	return code, writeFinal
}

// Complete implements replica.Operation. It sends the response.
//
// Kafka reads a request only after it has answered the previous one, so the time behind earlier requests does not count towards
// the timeout. Here it does not count either, unless they time out too: the producer then learns of all failures at once.
func (op *produceOp) Complete(expired bool) {
	if expired {
		if until := op.deadline(op.reply.LastProgress()); until > op.handler.RT.Now() {
			op.handler.replicas.Purgatory().Watch(&op.delayed, op, until, op.watch...)
			return
		}
	}

	for i := range op.Parts {
		p := &op.Parts[i]
		code, stage := produceOutcome(p)
		switch {
		case stage == writeHeld:
			// The hold has ended and this broker still leads, so the write is acknowledged like any other with acks=1.
		case stage == writePending:
			// The batch is in the log, but a change of leader or a crash may still remove it, so it must not be
			// acknowledged.
			p.Code = kerr.RequestTimedOut.Code
			op.reply.NoteTimeout()
		case code != 0:
			p.Code = code
		case p.State.part != nil:
			p.State.part.Announce(p.State.required)
		}
		if moved(p.Code) {
			op.client.Redirected(redirect.Leader)
		}
	}

	if op.handler.checked {
		op.assertResponse(expired)
	}
	op.countErrors()
	op.timer.endWait(op.handler.RT)
	op.reply.SendBody(op.Encode(op.reply.Buffer(), op.hints.endpoints))
	op.recycle()
}

func (op *produceOp) recycle() {
	op.Clear()
	clear(op.watch)
	op.reply = nil
	op.image = nil
	op.hints.endpoints = op.hints.endpoints[:0]
	op.recordErrors = 0
	op.client = nil
	op.held.release()
	if max(cap(op.Parts), cap(op.Topics)) <= keepParts {
		op.pool.put(op)
	}
}
