package storage

import (
	"math"

	"seedlog/clock/task"
	"seedlog/storage/segment"
)

// The overview of appends and syncs is on type Syncer.

// rollIfDue starts a new segment if the active one cannot take a write of the given size in bytes, with the
// offsets [first, last].
func (w *writer) rollIfDue(t *task.T, first, last, timestamp, size int64, cfg *Config) error {
	s := w.active()
	have := s.Size()
	fill := s.Fill()
	switch {
	case !s.Fits(last):
		return w.rollFar(t, first, last)
	case have == 0:
		return nil
	// The size includes the new batches, so that the segment rolls before it would exceed segment.bytes.
	case w.outgrown(s, have+size, &fill, timestamp, t.UnixMilli(), cfg), task.Buggify(w.env.RT, "early-roll"):
		return w.roll(t, w.rollBase(first, last))
	}
	return nil
}

// rollFar starts a segment for the offsets [first, last], which are too far from the active segment's base. That may
// leave a gap between two segments. Recovery accepts a wide gap even if a crash has lost records before it, so those
// are synced first. It takes a narrower gap for a lost tail, unless the summary of the segment before it is stored.
func (w *writer) rollFar(t *task.T, first, last int64) error {
	err := w.syncer.syncAll(t)
	switch {
	case err != nil:
	case w.active().Size() == 0:
		err = w.replaceEmpty(t, first)
	default:
		err = w.roll(t, w.rollBase(first, last))
	}
	if segs := *w.segs.Load(); err == nil && len(segs) > 1 {
		err = w.syncer.awaitSealed(t, segs[len(segs)-2])
	}
	return err
}

// outgrown reports whether the log must roll before appending a batch to segment s. The reasons are that s
// would be too large, that its indexes are full according to f, or that s is too old. The size argument is the
// size that s would have with the batch.
func (w *writer) outgrown(s *segment.Segment, size int64, f *segment.Fill, timestamp, nowMs int64, cfg *Config) bool {
	// A full index has no room for the entries of further batches, which lookups need, so it ends the segment too.
	return size > int64(cfg.SegmentBytes) || s.FullAt(f) || w.segmentExpired(s, timestamp, nowMs, cfg)
}

// rollBase returns the base offset of a new segment for the offsets [first, last]. That is normally the log
// end offset. After a gap so large that last's offset relative to the log end would not fit in 31 bits, it is
// `first` instead.
func (w *writer) rollBase(first, last int64) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if last-w.leo.offset > 1<<31-1 {
		return first
	}
	return w.leo.offset
}

// segmentExpired reports whether s is older than segment.ms, measured against a new batch's timestamp.
func (w *writer) segmentExpired(s *segment.Segment, timestamp, nowMs int64, cfg *Config) bool {
	w.mu.Lock()
	limit := cfg.SegmentMs - w.jitterMs
	w.mu.Unlock()
	return s.AgeMs(timestamp, nowMs) > limit
}

// drawJitter picks a random duration, below segment.jitter.ms, to subtract from segment.ms for the active
// segment.
func (l *Log) drawJitter() {
	l.mu.Lock()
	most := min(l.cfg.SegmentJitterMs, l.cfg.SegmentMs)
	l.mu.Unlock()
	jitter := l.Dir().random(most)
	l.mu.Lock()
	l.jitterMs = jitter
	l.mu.Unlock()
}

// Roll begins a new segment unless the active one is empty.
func (l *Log) Roll(t *task.T) error {
	w := l.enter(t)
	defer l.gate.Leave(t)
	if err := l.Err(); err != nil {
		return err
	}
	if l.active().Size() == 0 {
		return nil
	}
	l.mu.Lock()
	base := l.leo.offset
	l.mu.Unlock()
	return w.roll(t, base)
}

// roll seals the active segment and starts a new one at base. A background task syncs the sealed segment, so
// that appends do not wait.
func (w *writer) roll(t *task.T, base int64) (err error) {
	old := w.active()
	defer postconditions{w.Log}.rolled(base, old, &err)

	if base <= w.loadedPoint && !w.pointStoredBelow(base) {
		// After a clean shutdown the checkpointed recovery point equals the log end, which is the new segment's base
		// offset. Checkpoint a lower one, or recovery after a crash would trust the unsynced files that this roll
		// writes.
		if err := w.Dir().checkpoints.WriteRecoveryPoints(t); err != nil {
			return w.failed(t, err)
		}
		w.loadedPoint = -1
	}

	if w.folder.Summaries.Missing() {
		// The disk had no room for the summaries file, which describes the sealed segments. Without that file,
		// recovery cannot tell whether a gap after the old segment is an unsynced tail that a crash lost, or a missing
		// segment. Rule out the former by syncing the old segment now. A sync needs no free space.
		if err := w.syncer.syncAll(t); err != nil {
			return err
		}
	}
	if w.farFromSynced(base) {
		// A crash may lose a whole unsynced segment, and keep the next. The two that remain must not be so far apart that
		// recovery accepts their gap; see rollFar.
		if err := w.syncer.syncAll(t); err != nil {
			return err
		}
	}

	if err := old.Seal(t); err != nil {
		return w.failed(t, err)
	}
	old.Unpin(t)

	if err := w.writeSnapshot(t, base); err != nil {
		return w.failed(t, err)
	}
	w.mu.Lock()
	deleted := logStartToStore(w.Log) >= base && w.producers.state.Len() > 0
	w.mu.Unlock()
	if deleted { // the older segments fall below the log start and recovery skips them, so only this snapshot has their producers
		if err := w.syncer.syncSnapshot(t, base); err != nil {
			return err
		}
	}

	s, err := w.folder.NewActive(t, base)
	if err != nil {
		return w.failed(t, err)
	}
	w.mu.Lock()
	// Update sealedDirty and the segment list under one lock. The task that syncs a segment of sealedDirty also
	// syncs the producer snapshot at its end, and takes that file's name from the next segment's base offset.
	w.syncer.noteSealed(old)
	w.addSegment(s)
	w.mu.Unlock()

	w.drawJitter()
	w.observe(Event{Kind: SegmentRolled, Offset: base})
	w.syncer.flushRolled()
	return nil
}

// farFromSynced reports whether the offsets below base do not all fit into the segment of the last synced record.
func (w *writer) farFromSynced(base int64) bool {
	synced := w.SyncedEnd()
	segs := *w.segs.Load()
	i := len(segs) - 1
	for i > 0 && segs[i].Base >= synced {
		i--
	}
	return base-1-segs[i].Base > math.MaxInt32
}

// addSegment publishes a copy of the log's segment list with s appended. The caller holds mu.
func (w *writer) addSegment(s *segment.Segment) {
	old := *w.segs.Load()
	list := make([]*segment.Segment, len(old)+1)
	copy(list, old)
	list[len(old)] = s
	w.segs.Store(&list)
	// Move the position of the log end into the new segment, so that a read at the log end offset does not use the
	// sealed segment.
	w.leo = position{max(w.leo.offset, s.Base), s.Base, 0}
}

// replaceEmpty replaces an empty active segment with one at base, because the next offsets would overflow its
// relative offsets.
func (w *writer) replaceEmpty(t *task.T, base int64) error {
	// The previous segment may still await its background sync. That sync includes the producer snapshot named
	// after the next segment's base offset, so a snapshot must exist at base.
	if err := w.writeSnapshot(t, base); err != nil {
		return w.failed(t, err)
	}
	s, err := w.folder.NewActive(t, base)
	if err != nil {
		return w.failed(t, err)
	}
	w.mu.Lock()
	old := *w.segs.Load()
	gone := old[len(old)-1]
	list := append(append(make([]*segment.Segment, 0, len(old)), old[:len(old)-1]...), s)
	if len(list) > 1 { // the previous segment needs a summary with its new end
		w.syncer.noteSealed(list[len(list)-2])
	}
	w.syncer.namesDirty = true
	w.segs.Store(&list)
	w.truncations++
	w.leo = position{max(w.leo.offset, base), base, 0}

	// If the new segment is the only one, no segment holds the offsets below base, so the log start rises to base. The
	// high watermark rises too, because it must never lie below it.
	raisesStart := len(list) == 1 && w.start >= gone.Base
	if raisesStart {
		w.start = base
		w.hw = w.leo
		w.lso = w.leo
	}
	w.mu.Unlock()
	gone.Unpin(t) // the segment has left the log, so nothing else would unpin it after a failure
	// This also syncs the new segment's name. The old name may be all that holds the log end, so it must not go first.
	if err := w.syncer.syncSnapshot(t, base); err != nil {
		return err
	}
	if raisesStart {
		// The leader epochs may begin below base. Without the new log start, recovery would take the old segment for lost.
		if err := w.Dir().checkpoints.WriteLogStarts(t); err != nil {
			return w.failed(t, err)
		}
		// Trim the epochs too, because they move with the folder, and the checkpoint does not.
		if err := w.cleanup.applyStart(t, w, base); err != nil {
			return err
		}
	}
	if err := w.folder.DiscardDurably(t, []*segment.Segment{gone}, true); err != nil {
		return w.failed(t, err)
	}
	return nil
}

// writeSnapshot writes the producer state into <offset>.snapshot. The file is synced later, together with the
// segment that ends at offset.
func (w *writer) writeSnapshot(t *task.T, offset int64) error {
	return w.folder.Snapshots.Put(t, offset, w.producers.encode())
}
