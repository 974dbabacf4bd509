package storage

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
