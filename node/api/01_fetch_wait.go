package api

// This file handles a delayed Fetch, which waits for readable bytes, a leadership change or its deadline.

import (
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/storage"
)

// release unpins the file ranges of a read that will not be sent.
func (op *fetchOp) release() {
	for i := range op.targets {
		op.results[i].data.Release()
	}
}

// leaveFrame frees the request frame before the first wait, because other requests may need its memory. The
// topic names in the frame have already been resolved.
func (op *fetchOp) leaveFrame(r *conn.Request, reply *conn.Reply) {
	if r.Body == nil {
		return
	}
	for i := range op.parts {
		op.parts[i].name = nil
	}
	for i := range op.forgotten {
		op.forgotten[i].name = nil
	}
	op.rackKept = append(op.rackKept[:0], op.rack...)
	op.rack = op.rackKept
	reply.ReleaseBody()
}

// wait parks until there may be enough to read, or the deadline. It reports false if the
// node stops.
func (op *fetchOp) wait(t *task.T, deadline clock.Instant) bool {
	if op.loading {
		deadline = min(deadline, t.Now().Add(remoteRetry))
	}
	if s := op.session; s != nil {
		seen := s.woken.Generation()
		return s.expect(op.targets, op.need) || op.s.Replicas.Purgatory().Park(t, &s.woken, seen, deadline) != task.Stopping
	}
	op.watch = op.watch[:0]
	for i := range op.targets {
		if p := op.targets[i].part; p != nil {
			op.watch = append(op.watch, &p.Appended)
		}
	}
	seen := op.woken.Generation()
	op.s.Replicas.Purgatory().Watch(&op.delayed, op, deadline, op.watch...)
	return op.woken.Wait(t, seen, clock.Never) != task.Stopping
}

// Ready implements replica.Operation. It reports whether enough bytes have become readable since the last
// read, or a partition must be read again for another reason.
func (op *fetchOp) Ready() bool {
	more := int64(0)
	for i := range op.targets {
		gained, now := op.targets[i].gained()
		if now {
			return true
		}
		more += gained
	}
	return more >= op.need
}

// gained returns how many bytes have become readable since the read. If now is true, the partition must be
// read again regardless of that number.
func (r *lastRead) gained() (bytes int64, now bool) {
	switch {
	case r.part == nil:
		return 0, false
	case !r.part.ServesStill(r.epoch, r.leads), r.loading && r.part.RemoteLoads() != r.loads:
		return 0, true
	case r.readable() <= r.end, r.muted:
		return 0, false
	case r.hidden:
		return 0, true // BytesAppended cannot show how much became readable
	}
	return r.part.BytesAppended() - r.bytes, false
}

// readable returns the offset up to which the client may read now.
func (r *lastRead) readable() int64 {
	log := r.part.Log()
	switch r.bound {
	case storage.ToLogEnd:
		return log.LogEndOffset()
	case storage.ToSynced:
		return log.SyncedEnd()
	case storage.ToLastStable:
		return log.LastStableOffset()
	}
	return log.HighWatermark()
}

// Complete implements replica.Operation. It wakes the request's task.
func (op *fetchOp) Complete(expired bool) { op.woken.Raise() }
