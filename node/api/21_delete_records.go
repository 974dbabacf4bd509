package api

// DeleteRecords advances a partition's log start offset; -1 stands for the high watermark. The response waits,
// up to the timeout, until the metadata log has recorded the deletion and every live replica has applied it.
//
// Nothing is deleted before it is recorded. Otherwise a consumer could be told that its offset is out of range, and be
// reset on a next leader that still has the records.
//
// Changes by version:
//
//	0-1  identical     2  flexible

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/meta"
	"seedlog/node/replica"
	"seedlog/node/security/acl"
	"seedlog/storage"
)

// recordMinMs is the minimum time allowed for the controller to record a deletion, even if the request's
// timeout is shorter. Clients may rely on very short timeouts: Kafka does not involve the controller, so it
// acknowledges a deletion on a sole replica at once.
const recordMinMs = 1000

// deleteOp is a DeleteRecords request that waits for the low watermark of each of its partitions to reach the
// requested offset.
type deleteOp struct {
	parts   []*deletePart
	awaited task.Int64 // the index of the part that Ready last found incomplete
	delayed replica.Delayed
	woken   task.Signal
}

// deletePart is one partition of a DeleteRecords request.
type deletePart struct {
	part   *replica.Partition // nil if the result is already final, so that there is no low watermark to wait for
	wanted replica.Deletion   // the response waits until the low watermark reaches wanted.LogStart
	low    int64
	code   int16

	interrupted bool // the log changed between the plan of the deletion and its application
}

func (h *logHandler) deleteRecords(t *task.T, r *conn.Request, req *kmsg.DeleteRecordsRequest) kmsg.Response {
	image := h.Image()
	op := &deleteOp{parts: h.checkDeletions(callerOf(r), image, req.Topics)}
	until := r.Received.Add(millis(min(int64(max(req.TimeoutMillis, 0)), proposeMaxMs)))

	// The controller records the deletions before any log start moves. A leader that has been replaced without knowing
	// would otherwise delete records that its successor still has, and reset the consumers that read them.
	op.record(t, h.router, max(until, t.Now().Add(millis(recordMinMs))))
	op.moveStarts(t, h.replicas.Purgatory())
	if !op.Ready() {
		op.wait(t, h.replicas.Purgatory(), until)
	}
	resp := kmsg.NewPtrDeleteRecordsResponse()
	next := 0
	reported := make(map[*deletePart]bool)
	for _, topic := range req.Topics {
		out := kmsg.NewDeleteRecordsResponseTopic()
		out.Topic = topic.Topic
		for _, p := range topic.Partitions {
			if part := op.parts[next]; !reported[part] {
				reported[part] = true
				result := kmsg.NewDeleteRecordsResponseTopicPartition()
				result.Partition = p.Partition
				result.LowWatermark, result.ErrorCode = part.result()
				out.Partitions = append(out.Partitions, result)
			}
			next++
		}
		if len(out.Partitions) > 0 {
			resp.Topics = append(resp.Topics, out)
		}
	}
	return resp
}

// deletionsToAudit returns a copy of the request without the entries that delete nothing. Kafka Streams repeats those
// periodically. If such an entry has the offset -1, it is replaced in the original by the high watermark, so that the
// request cannot delete records that are committed meanwhile without an audit event.
func (h *logHandler) deletionsToAudit(request kmsg.Request) kmsg.Request {
	req := request.(*kmsg.DeleteRecordsRequest)
	image := h.Image()
	changes := *req
	changes.Topics = slices.Clone(req.Topics)
	for i, topic := range req.Topics {
		changes.Topics[i].Partitions = nil
		for j, p := range topic.Partitions {
			if part, code := h.partitions.localReplicaByName(image, topic.Topic, p.Partition); code == 0 {
				offset := p.Offset
				if offset == -1 {
					offset = part.Log().HighWatermark()
				}
				if _, err := part.LeaderEpoch(-1); err == nil && part.Removals.AlreadyDeleted(offset) {
					topic.Partitions[j].Offset = offset
					continue
				}
			}
			changes.Topics[i].Partitions = append(changes.Topics[i].Partitions, p)
		}
	}
	return &changes
}

// checkDeletions checks every requested partition. As in Kafka, a partition that is listed
// several times is handled once, with the offset of its last entry.
func (h *logHandler) checkDeletions(c *caller, image *meta.Image, topics []kmsg.DeleteRecordsRequestTopic) (parts []*deletePart) {
	type partitionKey struct {
		topic string
		index int32
	}
	offsets := make(map[partitionKey]int64)
	done := make(map[partitionKey]*deletePart)
	for _, topic := range topics {
		for _, p := range topic.Partitions {
			offsets[partitionKey{topic.Topic, p.Partition}] = p.Offset
		}
	}
	for _, topic := range topics {
		for _, p := range topic.Partitions {
			at := partitionKey{topic.Topic, p.Partition}
			if done[at] == nil {
				done[at] = h.checkDeletion(c, image, topic.Topic, p.Partition, offsets[at])
			}
			parts = append(parts, done[at])
		}
	}
	return parts
}

// pending returns the partitions whose result is not final, each once.
func (op *deleteOp) pending() (parts []*deletePart) {
	listed := make(map[*deletePart]bool)
	for _, p := range op.parts {
		if p.part != nil && !listed[p] {
			parts = append(parts, p)
			listed[p] = true
		}
	}
	return parts
}

// moveStarts applies the recorded deletions. It begins again for a log that has changed meanwhile, as by a move to another
// directory. If this broker has ceased to lead that log, the new plan fails.
func (op *deleteOp) moveStarts(t *task.T, purgatory *replica.Purgatory) {
	for parts := op.pending(); len(parts) > 0; {
		moveStartsOnce(t, parts, purgatory)
		parts = slices.DeleteFunc(parts, func(p *deletePart) bool { return !p.interrupted })
	}
}

// moveStartsOnce writes each log directory's checkpoint only once.
func moveStartsOnce(t *task.T, parts []*deletePart, purgatory *replica.Purgatory) {
	storage.RaiseLogStarts(t, len(parts), func(t *task.T, i int) *storage.StartMove {
		p := parts[i]
		p.interrupted = false
		move, err := p.wanted.Plan(t)
		if err != nil {
			p.part = nil
			p.code = errorCode(err)
		}
		return move
	}, func(t *task.T, i int, stored storage.StoredStart) {
		p := parts[i]
		err := storage.ErrInterrupted
		if !task.Buggify(t.Runtime(), "deletion-interrupted") { // as by a move at just this moment
			err = stored.Apply(t)
		}
		purgatory.Check(&p.part.Appended) // wake waiting fetches, so that their sessions report the new log start offset
		if errors.Is(err, storage.ErrInterrupted) {
			err = p.part.Log().Err()
			p.interrupted = err == nil
		}
		if err != nil {
			p.part = nil
			p.code = errorCode(err)
		}
	})
}

// checkDeletion checks the request for one partition, and finds its new log start offset.
func (h *logHandler) checkDeletion(c *caller, image *meta.Image, topic string, index int32, offset int64) *deletePart {
	failed := func(code int16) *deletePart { return &deletePart{low: -1, code: code} }
	if code := c.Authorize(acl.Delete, acl.Topic(topic)); code != 0 {
		return failed(code)
	}
	if isInternal(topic) {
		return failed(kerr.InvalidTopicException.Code)
	}
	part, code := h.partitions.localReplicaByName(image, topic, index)
	if code != 0 {
		return failed(code)
	}
	epoch, err := part.LeaderEpoch(-1)
	if err != nil {
		return failed(errorCode(err))
	}
	settings := part.Settings()
	if settings.CleanupCompact && !settings.CleanupDelete {
		return failed(kerr.PolicyViolation.Code)
	}
	behind := part.BehindEpochStart()
	start, err := part.Log().Cleanup().StartAfterDeletion(offset)
	mayBeCommitted := behind && errors.Is(err, storage.ErrOffsetOutOfRange) && offset > 0
	if mayBeCommitted && offset <= part.Log().LogEndOffset() {
		// This leader is new, and its high watermark may lag. The previous leader may have committed the requested
		// offset and even begun this deletion, so return an error that the client retries.
		return failed(kerr.LeaderNotAvailable.Code)
	}
	if err != nil {
		return failed(errorCode(err))
	}
	if part.Removals.AlreadyDeleted(offset) {
		start = offset // do not record, or wait for, a log start offset that retention has raised since
	}
	return &deletePart{part: part, wanted: replica.Deletion{Partition: part, LeaderEpoch: epoch, LogStart: start}, low: -1}
}

// record stores the deletions in the metadata log.
func (op *deleteOp) record(t *task.T, router Router, until clock.Instant) {
	var deletions []*replica.Deletion
	for _, p := range op.pending() {
		deletions = append(deletions, &p.wanted)
	}
	replica.RecordDeletions(t, router, deletions, until)
	for _, p := range op.parts {
		if errors.Is(p.wanted.Err, replica.ErrNotLeader) {
			p.part = nil
			p.code = errorCode(p.wanted.Err)
		} else if p.wanted.Err != nil {
			p.part = nil
			p.code = kerr.RequestTimedOut.Code
		}
	}
}

// status returns the partition's low watermark and error code, and whether they are final.
func (p *deletePart) status() (low int64, code int16, done bool) {
	if p.part == nil {
		return p.low, p.code, true
	}
	low, err := p.part.LowWatermark()
	if err != nil {
		return -1, errorCode(err), true
	}
	return low, 0, low >= p.wanted.LogStart
}

func (p *deletePart) result() (low int64, code int16) {
	low, code, done := p.status()
	if !done {
		return low, kerr.RequestTimedOut.Code
	}
	return low, code
}

func (op *deleteOp) wait(t *task.T, purgatory *replica.Purgatory, until clock.Instant) {
	op.woken.Init(t.Runtime(), "api.deleteOp")
	var lists []*replica.Watchers
	for _, p := range op.parts {
		if p.part != nil {
			lists = append(lists, &p.part.Committed)
		}
	}
	seen := op.woken.Generation()
	purgatory.Watch(&op.delayed, op, until, lists...)
	op.woken.Sleep(t, seen, clock.Never) //unchecked: the signal means that the purgatory has completed op
}

// Ready implements replica.Operation. It is called whenever any partition makes progress. To avoid rescanning
// finished partitions each time, it starts at the one that was last found incomplete.
func (op *deleteOp) Ready() bool {
	first := op.awaited.Load()
	count := int64(len(op.parts))
	for n := range count {
		i := (first + n) % count
		if _, _, done := op.parts[i].status(); !done {
			op.awaited.Store(i)
			return false
		}
	}
	return true
}

// Complete implements replica.Operation.
func (op *deleteOp) Complete(bool) { op.woken.Raise() }
