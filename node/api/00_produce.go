package api

// Produce appends one batch to each requested partition.
//
//	3  batches of magic 2, transactional id     4  (KAFKA_STORAGE_ERROR)
//	5  log start offset in the reply            7  zstd
//	8  per-record errors, error messages        9  flexible
//	10 the current leader and its endpoint, if another broker leads
//	11-12 transactions v2 (errors, implicit add)               13 topic ids
//
// As in Kafka, versions 0-2 are advertised but rejected: librdkafka compresses only if the broker advertises
// version 0 (KAFKA-18659).
//
// With acks=0 there is no response, and an error closes the connection. With acks=1 the response follows the
// append, and with acks=all it waits for the high watermark to pass the batch. If flush.messages requires a
// sync, both also wait for the sync.

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/internal/limits/quota"
	"seedlog/node/internal/security/acl"
	"seedlog/node/meta"
	"seedlog/node/replica"
	"seedlog/storage"
	"seedlog/storage/record"
)

const (
	acksNone   = 0
	acksLeader = 1
	acksAll    = -1
)

// inflatedMaxBytes bounds the work that one compressed batch may cause.
const inflatedMaxBytes = 1 << 30

// recordErrorsMax limits the per-record errors in one response.
const recordErrorsMax = 1024

// adminClient is the client id that may write to internal topics, as in Kafka.
const adminClient = "__admin_client"

// produceOp is one Produce request from its decoding to its reply.
type produceOp struct {
	produceRequest
	s        *Service
	home     *free[produceOp]
	reply    *conn.Reply
	image    *meta.Image
	listener string
	owner    string
	admin    bool
	hints    leaderHints
	told     int // the number of per-record errors in the response so far
	held     hold
	delayed  replica.Delayed
	watch    []*replica.Watchers
}

func (s *Service) produce(t *task.T, r *conn.Request, reply *conn.Reply) {
	home := s.produces.Of(t.Number())
	op := home.get()
	op.s, op.home, op.reply, op.owner = s, home, reply, callerOf(r).owner
	if err := op.decodeHeld(t, r.Body, r.Version); err != nil {
		op.recycle()
		s.malformed(r, reply, err)
		return
	}
	op.image, op.listener, op.admin = s.Image(), r.Conn.Listener(), clientID(r) == adminClient
	c := callerOf(r)
	if c.Restricted() {
		op.authorize(c)
	}
	if op.transactional && s.Txns != nil {
		r.Conn.Prompt() // the next request may wait for the coordinator too
		op.enlist(t)
	}
	op.txnID = nil
	part := 0
	for i := range op.topics {
		topic := &op.topics[i]
		id := op.resolve(topic)
		for range topic.count {
			op.append(t, topic, id, &op.parts[part])
			part++
		}
	}
	c.exempt = op.acks == acksNone
	op.throttleMs = s.throttle(t, r, s.chargeBytes(t, c, quota.Produce, int64(len(r.Body))))
	op.finish(t)
}

// authorize marks the topics that the client may not write to. A transactional batch also needs
// its transactional id.
func (op *produceOp) authorize(c *caller) {
	var denied int16
	inTxn := func(p producePart) bool {
		h, err := record.ParseHeader(p.records)
		return err == nil && h.IsTransactional()
	}
	if op.transactional && !c.Can(acl.Write, acl.TransactionalID(unsafeText(op.txnID))) && slices.ContainsFunc(op.parts, inTxn) {
		denied = c.Authorize(acl.Write, acl.TransactionalID(string(op.txnID)))
	}
	for i := range op.topics {
		topic := &op.topics[i]
		if denied != 0 {
			topic.denied = denied
		} else if op.version < 13 {
			topic.denied = c.authorizeData(acl.Write, unsafeText(topic.frame))
		} else if found := op.lookup(topic); found != nil {
			topic.denied = c.authorizeData(acl.Write, found.Name)
		}
	}
}

// resolve looks up the topic, and replaces its name with a string that outlives the request frame.
func (op *produceOp) resolve(topic *produceTopic) *meta.Topic {
	if op.version >= 13 {
		return op.image.TopicByID(topic.id)
	}
	found := op.image.Topic(unsafeText(topic.frame))
	if found != nil {
		topic.name = found.Name
	} else {
		topic.name = string(topic.frame)
	}
	topic.frame = nil
	return found
}

// append validates and appends the batch of one partition.
func (op *produceOp) append(t *task.T, topic *produceTopic, found *meta.Topic, p *producePart) {
	part, code := op.target(found, p)
	if code != 0 {
		p.fail(code, "")
		op.hint(found, p)
		return
	}
	settings := part.Settings()
	limits := record.Limits{
		MaxBytes:         settings.MaxMessageBytes,
		NowMs:            t.UnixMilli(),
		BeforeMaxMs:      settings.TimestampBeforeMaxMs,
		AfterMaxMs:       settings.TimestampAfterMaxMs,
		RequireKey:       settings.CleanupCompact,
		ProduceVersion:   op.version,
		InflatedMaxBytes: inflatedMaxBytes,
	}
	if settings.LogAppendTime {
		limits.TimestampType = record.LogAppendTime
	}
	batch, info, err := op.admit(t, found, p.records, limits, settings)
	if err == nil && info.Header.IsTransactional() {
		op.appendTxn(t, p, batch)
		op.hint(found, p)
		return
	}
	if err != nil {
		p.fail(errorCode(err), err.Error())
		var bad *record.ValidationError
		if errors.As(err, &bad) {
			p.bad = bad.Records[:min(len(bad.Records), recordErrorsMax-op.told)]
			op.told += len(p.bad)
		}
		return
	}
	done, epoch, err := part.Append(t, batch, storage.Client, op.acks == acksAll)
	if err != nil && !done.Duplicate {
		p.fail(errorCode(err), err.Error())
		op.hint(found, p)
		return
	}
	op.appended(p, part, &done, epoch, err)
}

// target finds the replica that a batch is for.
func (op *produceOp) target(found *meta.Topic, p *producePart) (*replica.Partition, int16) {
	switch {
	case op.topics[p.topic].denied != 0:
		return nil, op.topics[p.topic].denied
	case op.acks < acksAll || op.acks > acksLeader:
		return nil, kerr.InvalidRequiredAcks.Code
	case found == nil && op.version >= 13:
		return nil, kerr.UnknownTopicID.Code
	case found.Partition(p.index) == nil:
		return nil, kerr.UnknownTopicOrPartition.Code
	case isInternal(found.Name) && !op.admin:
		return nil, kerr.InvalidTopicException.Code
	case len(p.records) == 0:
		return nil, kerr.InvalidRecord.Code
	case op.s.gaveUp(found.Partition(p.index)):
		if part, code := op.s.hosted(op.image, replica.Key{Topic: found.ID, Partition: p.index}); code == 0 {
			part.NoteRefused(p.records)
		}
		return nil, kerr.NotLeaderForPartition.Code
	}
	return op.s.hosted(op.image, replica.Key{Topic: found.ID, Partition: p.index})
}

func (p *producePart) fail(code int16, message string) {
	p.code, p.message = code, message
	p.baseOffset, p.appendTimeMs, p.logStart = -1, -1, -1
}

func (op *produceOp) hint(found *meta.Topic, p *producePart) {
	if found != nil && op.version >= 10 && op.s.givesHint(p.code) {
		p.leader, p.leaderEpoch, p.tellLeader = op.hints.hint(op.image, replica.Key{Topic: found.ID, Partition: p.index}, op.listener)
	}
}

// appended records the batch's offset and the condition that the response must wait for. duplicate is nil or
// producer.ErrDuplicate. Clients treat that error as an acknowledgement, so it waits for the same condition.
func (op *produceOp) appended(p *producePart, part *replica.Partition, done *storage.AppendInfo, epoch int32, duplicate error) {
	p.baseOffset, p.appendTimeMs, p.logStart = done.BaseOffset, done.LogAppendTimeMs, done.LogStartOffset
	if duplicate != nil {
		p.fail(errorCode(duplicate), "")
	}
	p.required, p.epoch = done.LastOffset+1, epoch
	switch {
	case op.acks == acksAll:
		p.part = part
	case op.acks == acksLeader && done.MustSync:
		p.part, p.onlySync = part, true
	}
}

// finish sends the response, or parks the request in the purgatory until the response is ready.
func (op *produceOp) finish(t *task.T) {
	if op.acks == acksNone {
		op.finishUnacknowledged()
		return
	}
	if op.Ready() {
		op.Complete(false)
		return
	}
	op.watch = op.watch[:0]
	for i := range op.parts {
		op.parts[i].recordsDone()
		if op.parts[i].part != nil {
			op.watch = append(op.watch, &op.parts[i].part.Committed)
		}
	}
	op.reply.ReleaseBody()
	until := t.Now().Add(millis(int64(max(op.timeoutMs, 0))))
	op.s.Replicas.Purgatory().Watch(&op.delayed, op, until, op.watch...)
}

func (p *producePart) recordsDone() { p.records = nil }

// finishUnacknowledged ends an acks=0 request. Closing the connection is the only way to report an error.
func (op *produceOp) finishUnacknowledged() {
	code := int16(0)
	for i := range op.parts {
		if c := op.parts[i].code; c != 0 {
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

// Ready implements replica.Operation. It reports whether every partition has a final result.
func (op *produceOp) Ready() bool {
	for i := range op.parts {
		if _, done := op.parts[i].outcome(); !done {
			return false
		}
	}
	return true
}

// outcome returns the partition's error code. done is false while the batch awaits its commit or sync.
func (p *producePart) outcome() (code int16, done bool) {
	if p.part == nil {
		return p.code, true
	}
	if p.onlySync && p.part.Leads(p.epoch) {
		return 0, p.part.Synced(p.required)
	}
	done, err := p.part.CommittedTo(p.required, p.epoch)
	if !done {
		return 0, false
	}
	code = errorCode(err)
	if code == kerr.NotEnoughReplicas.Code {
		code = kerr.NotEnoughReplicasAfterAppend.Code
	}
	return code, true
}

// Complete implements replica.Operation. It sends the response.
func (op *produceOp) Complete(expired bool) {
	for i := range op.parts {
		p := &op.parts[i]
		code, done := p.outcome()
		switch {
		case !done:
			p.code = kerr.RequestTimedOut.Code
		case code != 0:
			p.code = code
		}
	}
	op.reply.SendBody(op.encode(op.reply.Buffer(), op.hints.endpoints))
	op.recycle()
}

func (op *produceOp) recycle() {
	op.forget()
	clear(op.watch)
	op.reply, op.image, op.hints.endpoints = nil, nil, op.hints.endpoints[:0]
	op.told = 0
	op.held.end()
	if max(cap(op.parts), cap(op.topics)) <= keepParts {
		op.home.put(op)
	}
}
