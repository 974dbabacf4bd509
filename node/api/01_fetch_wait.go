package api

// A Fetch that waits: for bytes that the asker may read, for a change of leadership, or for
// its time to be up.

import (
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/storage"
)

// release gives the pins of a read back that is not answered with.
func (op *fetchOp) release() {
	for i := range op.targets {
		op.results[i].data.Release()
	}
}

// leaveFrame lets go of the frame before the first wait: others wait for its memory. The names in it
// were looked up already.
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

// Ready implements replica.Operation: enough was appended since the last read, as far as
// it can be read, or a partition is not led any more.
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

// gained returns how many bytes have become readable since the read. now means that the partition
// must be read again whatever that number is.
func (r *lastRead) gained() (bytes int64, now bool) {
	switch {
	case r.part == nil:
		return 0, false
	case !r.part.ServesStill(r.epoch, r.leads), r.loading && r.part.RemoteLoads() != r.loads:
		return 0, true
	case r.readable() <= r.end, r.muted:
		return 0, false
	case r.hidden:
		return 0, true // how much of it became readable is not counted
	}
	return r.part.BytesAppended() - r.bytes, false
}

// readable is the end of what the client may read now.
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

// Complete implements replica.Operation: it lets the request's task go on.
func (op *fetchOp) Complete(expired bool) { op.woken.Raise() }
