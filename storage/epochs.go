package storage

import (
	"fmt"

	"seedlog/clock/task"
	"seedlog/storage/epoch"
)

// A leader epoch is durable in the leader epoch checkpoint before its first batch is written. No CRC covers the epoch
// of a batch, so recovery needs the checkpoint to notice a damaged one.
//
// Producers wait for that write, so a new epoch is appended to the file instead of replacing it.

// LatestEpoch returns the newest epoch in the log's leader epoch cache, or -1 if the cache is empty.
func (l *Log) LatestEpoch() int32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epochs.Latest()
}

// EpochAt is the leader epoch of the record at offset, -1 if unknown.
func (l *Log) EpochAt(offset int64) int32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epochs.EpochFor(offset)
}

// Epochs are the entries of the leader-epoch cache, from the log start on.
func (l *Log) Epochs() []epoch.Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	visible := l.epochs.Clone()
	if first, _ := visible.Earliest(); first.Start <= l.epochsFrom(l.start) {
		visible.TruncateFromStart(l.start)
	}
	return visible.Entries()
}

// AssignEpochStart durably records that leader epoch e starts at the log end offset, and returns that offset.
// A new leader calls it before its first append. Appends that are already in progress finish first. After the
// call, appends with an epoch below e are rejected.
func (l *Log) AssignEpochStart(t *task.T, e int32) (start int64, err error) {
	return l.beginEpoch(t, e, false)
}

// BeginEpoch is like AssignEpochStart, but if the log has had no appends since it was loaded, writing the
// epoch to disk is put off until the epoch's first batch. That is safe because recovery drops an epoch without
// batches anyway.
func (l *Log) BeginEpoch(t *task.T, e int32) (start int64, err error) {
	return l.beginEpoch(t, e, true)
}

func (l *Log) beginEpoch(t *task.T, e int32, mayDefer bool) (start int64, err error) {
	// enter writes the staged batches. They belong to the previous epoch, so the new one must begin after them.
	w := l.enter(t)
	defer l.gate.Leave(t)
	if err := l.Err(); err != nil {
		return -1, err
	}
	if latest := l.LatestEpoch(); e < latest {
		return -1, fmt.Errorf("%w: %s: epoch %d begins, log is at %d", ErrEpoch, l.Name(), e, latest)
	}

	start = l.LogEndOffset()
	if mayDefer && w.deferEpoch(e, start) {
		return start, nil
	}
	return start, w.assignEpoch(t, e, start)
}

// deferEpoch adds epoch e to the in-memory epoch cache without writing the checkpoint file, and returns true.
// If the log has recent appends, deferEpoch does nothing and returns false. The caller then writes the file at
// once, so that the next append need not wait for that write.
func (w *writer) deferEpoch(e int32, offset int64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.recent.n > 0 {
		return false
	}
	next := w.epochs.Clone()
	if next.Assign(e, offset) {
		w.epochs = next
		w.epochDeferred = true
	}
	return true
}

// StoreEpoch writes the leader epoch that BeginEpoch has put off, if any, so that the next append need not. It does
// nothing in a full directory, which would refuse that append.
func (l *Log) StoreEpoch(t *task.T) error {
	w := l.enterStaged(t)
	defer l.gate.Leave(t)
	if err := l.Err(); err != nil || l.Dir().Full() {
		return err
	}
	return w.storeDeferredEpoch(t)
}

// storeDeferredEpoch stores an epoch that deferEpoch only cached. It is called before every write of batches.
func (w *writer) storeDeferredEpoch(t *task.T) error {
	if !w.epochDeferred {
		return nil
	}
	w.mu.Lock()
	next := w.epochs.Clone()
	w.mu.Unlock()
	return w.appendEpoch(t, next)
}

// assignEpoch adds an epoch to the leader epoch cache and its checkpoint.
func (w *writer) assignEpoch(t *task.T, e int32, offset int64) error {
	w.mu.Lock()
	next := w.epochs.Clone()
	w.mu.Unlock()
	if !next.Assign(e, offset) {
		return nil
	}
	return w.appendEpoch(t, next)
}

// appendEpoch is like storeEpochs, for a checkpoint that lacks only the latest epoch.
func (w *writer) appendEpoch(t *task.T, next epoch.Cache) error {
	if w.topic == MetadataTopic { // a single log gains nothing
		return w.storeEpochs(t, next)
	}
	return w.adoptEpochs(t, next, w.folder.AppendEpoch(t, &next))
}

// storeEpochs writes the given epoch cache to the leader epoch checkpoint, and then makes it the log's cache.
func (w *writer) storeEpochs(t *task.T, next epoch.Cache) error {
	return w.adoptEpochs(t, next, w.folder.WriteEpochs(t, &next))
}

// adoptEpochs makes next the log's epoch cache. If storing it has failed with err, the log goes offline instead.
func (w *writer) adoptEpochs(t *task.T, next epoch.Cache, err error) error {
	if err != nil {
		return w.failed(t, err)
	}
	w.epochDeferred = false
	w.mu.Lock()
	w.epochs = next
	w.mu.Unlock()
	return nil
}

// A log keeps the leader epoch of the record just below its log start offset. Suppose that the leader's log
// starts at offset 100 and a follower's log ends there. The logs have no record in common, but the epoch of
// offset 99 still shows whether the follower has diverged. Kafka does not keep this epoch, so it is hidden
// from clients.

// epochsFrom returns the lowest offset whose leader epoch the log keeps, given its log start offset. The
// metadata log does not keep the epoch below its start, because its snapshots record that epoch.
func (l *Log) epochsFrom(start int64) int64 {
	if l.topic == MetadataTopic {
		return start
	}
	return max(start-1, 0)
}

// knowsEpochBelowStart reports whether the log has the epoch of the record just below its start. A crash may
// have lost it.
func (w *writer) knowsEpochBelowStart() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	first, _ := w.epochs.Earliest()
	return first.Start <= w.epochsFrom(w.start)
}

// EndOffsetForEpoch returns the largest known epoch at or below e and its end offset, as in an
// OffsetForLeaderEpoch response. An epoch whose records are all deleted ends at the log start. An unknown
// epoch yields (-1, -1).
func (l *Log) EndOffsetForEpoch(e int32) (int32, int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	epoch, end := l.epochs.EndOffsetFor(e, l.leo.offset)
	if end >= 0 && end <= l.start {
		return e, l.start
	}
	return epoch, end
}

// ReplicaEpochEnd is like EndOffsetForEpoch, but is used to compare replicas. It also considers the epoch of
// the record just below the log start offset, so the returned offset can be as low as the log start offset
// minus 1.
func (l *Log) ReplicaEpochEnd(e int32) (int32, int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epochs.EndOffsetFor(e, l.leo.offset)
}
