package api

// Fetch below the local start of a tiered partition. A follower is told to start from the store. A
// consumer is served from the cache; while a chunk is downloaded, the partition has no records and the
// others are answered as usual.

import (
	"errors"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/replica"
	"seedlog/storage"
)

// remoteRetry is how soon a pending read is repeated. Nothing signals the end of a quota's delay, of a
// full download queue or of the pause after a failure.
const remoteRetry = 100 * time.Millisecond

// readRemote continues a read that the log has refused with storage.ErrNotLocal.
func (op *fetchOp) readRemote(t *task.T, target *fetchTarget, result *fetchResult, limit int32, minOne bool) error {
	if op.fromReplica() {
		return storage.ErrNotLocal
	}
	target.loads = target.part.RemoteLoads()
	err := target.part.ReadRemote(t, target.asked.offset, limit, op.bound(target), minOne, &result.data)
	if target.loading = errors.Is(err, replica.ErrRemotePending); target.loading {
		op.loading = true
		return nil
	}
	op.remote = op.remote || result.data.Size > 0
	return err
}

// until is when the request is answered. Without any records it waits for a download even beyond its
// own deadline, as in Kafka, or a client that does not wait would never be given any.
func (op *fetchOp) until(received, deadline clock.Instant) clock.Instant {
	if !op.loading || op.session.ends() {
		return deadline
	}
	return max(deadline, received.Add(millis(op.s.Config().Tiering.FetchMaxWaitMs)))
}
