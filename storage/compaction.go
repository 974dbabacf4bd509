package storage

import (
	"math"

	"seedlog/clock/task"
	"seedlog/storage/cleanup"
	"seedlog/storage/cleanup/policy"
	"seedlog/storage/logview"
)

// The overview of compaction is in storage/cleanup/doc.go.

// CompactionNeed describes how much a log needs to be compacted.
type CompactionNeed struct {
	// Due is set if the log is above min.cleanable.dirty.ratio or past max.compaction.lag.ms.
	Due bool
	// Expired is set if tombstones or markers are known to be past their delete horizon.
	Expired    bool
	DirtyBytes int64
	DirtyPPM   int64 // the dirty ratio in parts per million
	DelayMs    int64 // by how much max.compaction.lag.ms is exceeded
}

// CheckCompaction measures the log's need for compaction. It rolls an active segment that is older
// than max.compaction.lag.ms, at most once within that time. Repeating the check on an unchanged log reads nothing.
func (c *Cleanup) CheckCompaction(t *task.T) (need CompactionNeed, err error) {
	measured, err := cleanup.CheckCompaction(t, logView{c.log}, &c.overdueRolls)
	return CompactionNeed(measured), err
}

// CleanerOffset is the offset below which the log is compacted. The next compaction removes expired tombstones
// and markers only below this offset.
func (c *Cleanup) CleanerOffset() int64 { return logView{c.log}.Snapshot().CleanerOffset }

// Compactor compacts logs, one at a time, and reuses its memory between them.
type Compactor struct {
	// MapBytes bounds the offset map, and MapLoadPPM is how full it may get, in parts per million.
	MapBytes, MapLoadPPM int64
	// Throttle, if set, is called with the number of bytes read and written. It may block.
	Throttle func(t *task.T, bytes int64)

	latest policy.OffsetMap
}

// Compacted is the result of one compaction pass.
type Compacted struct {
	From, To int64 // the range [From, To) was dirty before the pass and is now compacted
	// MapFull means that not all dirty keys fit in the offset map, so another pass is needed to compact the rest.
	MapFull                     bool
	Keys                        int64 // number of keys in the offset map
	RecordsRead, RecordsRemoved int64
	BytesRead, BytesWritten     int64
}

// Compact runs one compaction pass over the log. If keepExpired is set, it keeps tombstones and transaction
// markers beyond their delete horizon. Set it when another replica might not have fetched them yet. Errors
// include ErrFull, ErrCorrupt and ErrInterrupted; the last is also returned when t is stopping. Call
// [Checkpoints.WriteCleanerOffsets] to keep the progress across a restart.
func (c *Compactor) Compact(t *task.T, l *Log, keepExpired bool) (Compacted, error) {
	v, err := claimedSnapshot(t, l)
	if err != nil {
		return Compacted{}, err
	}

	done, err := cleanup.Compact(t, cleanup.Job{
		Log: logView{l}, Name: l.Name(), View: v, KeepExpired: keepExpired, Throttle: c.Throttle,
		Map: &c.latest, MapBytes: c.MapBytes, MapLoadPPM: c.MapLoadPPM,
		Seed: func() uint64 { return uint64(l.Dir().random(math.MaxInt64)) }, Producers: l.producers.Entries,
		Advance: func(offset, horizonMs int64) { l.cleanup.advance(&v, offset, horizonMs) },
	})
	return Compacted(done), err
}

// advance records that a compaction pass, which began with the snapshot v, has compacted the log up to offset.
func (c *Cleanup) advance(v *logview.Snapshot, offset, horizonMs int64) {
	c.log.Dir().checkpoints.noteCompacted()

	c.mu.Lock()
	defer c.mu.Unlock()
	// A truncation during the pass may have lowered the cleaner offset. Raising it would mark the records
	// appended since as compacted.
	if c.invalidations != v.Invalidations {
		return
	}
	if v.Unconfirmed {
		c.progress.CleanerOffset = offset
		c.progress.Unconfirmed = false
	}
	c.progress.CleanerOffset = max(c.progress.CleanerOffset, offset)
	c.progress.HorizonMs = horizonMs
}

// loadCleanerOffset takes the cleaner offset that the start has read, unless a repair may have lowered it since. Recovery itself
// always uses the former, which may be the only sign that Kafka's cleaner has left a gap. The caller holds mu.
func (c *Cleanup) loadCleanerOffset(stored int64) {
	if !c.log.integrity.unloaded {
		c.progress.CleanerOffset = stored
	}
}

// resetCleanerOffset makes the next compaction begin at the log start. The caller holds mu.
func (c *Cleanup) resetCleanerOffset() { c.progress.CleanerOffset = 0 }

// claimedSnapshot returns a snapshot of the log, taken while no truncation is in progress. It first claims the folder
// of a compacted log. Recovery would otherwise take a lost segment for a gap that Kafka's cleaner has left.
func claimedSnapshot(t *task.T, l *Log) (logview.Snapshot, error) {
	l.enter(t)
	defer l.gate.Leave(t)
	v := logView{l}.Snapshot()
	if l.Err() != nil || !v.Settings.Compact {
		return v, nil
	}
	if err := v.Folder.Claim(t); err != nil {
		return v, l.failed(t, err)
	}
	return v, nil
}
