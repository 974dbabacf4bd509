package storage

import (
	"errors"
	"fmt"
	"slices"

	"seedlog/clock/task"
	"seedlog/storage/epoch"
	"seedlog/storage/segment"
)

// TruncateTo removes every batch whose last offset is at or above offset. The log then ends after the last
// remaining batch, which may be below offset. If no batch remains above the log start, the log is emptied and
// begins at min(log start, offset). If offset is at or above the log end, TruncateTo only forgets a last
// leader epoch that has no records, as left by a leader that was replaced before its first append.
//
// Connections that are sending removed batches are closed. The truncation is durable on return, so that a
// power loss cannot mix the old tail with later appends.
func (l *Log) TruncateTo(t *task.T, offset int64) error {
	w := l.enter(t)
	defer l.gate.Leave(t)
	if err := l.Err(); err != nil {
		return err
	}
	if err := w.checkBeforeTruncation(t, *l.segs.Load(), offset); err != nil {
		return err
	}
	return w.truncateTo(t, offset)
}

// truncateTo removes the log's batches from offset on. This comment explains how that is made safe against crashes.
//
// A truncation changes segments, indexes, producer snapshots and several checkpoints, and a crash can come between any
// two of those changes. Afterwards, other records get the same offsets. So no file may go on claiming something about
// the removed records that recovery would apply to the new ones.
//
// # Invariants
//
//   - The stored recovery point and cleaner offset are lowered before any record is removed. Recovery would
//     otherwise report the missing records as damage, and compaction would skip their successors.
//   - A leader epoch is removed only once its records cannot come back.
//   - The Gate is held until the truncation is durable, so no power loss can mix the old tail with later appends.
//
// A crash thus leaves a prefix of the old log, which reaches at least the new end if it was synced that far. The
// follower compares it with its leader's log, and truncates again.
//
// # Steps
//
//  1. The caller verifies the batches that the later steps will read (checkBeforeTruncation). Damage then fails the call while
//     the files are unchanged, and does not take the directory offline.
//  2. endAfterTruncation finds the new end, which is a boundary between batches.
//  3. Cleanup.invalidate interrupts a running compaction, and lowers the cleaner offset.
//  4. lowerRecoveryPoint removes the segment point, and checkpoints a recovery point below the new end. If the last
//     remaining batch follows an offset gap, the gapMarker is created first.
//  5. hideAbove lowers the log's offsets in memory, so that no new read reaches the bytes that are about to go.
//  6. truncateFiles removes the later segments, newest first, and the later producer snapshots. It syncs the folder, and
//     then shortens the segment that holds the new end. That segment is synced next.
//  7. afterTruncation trims the leader epochs, and takes the producer state back.
//  8. lowerMark checkpoints the high watermark if that has fallen. After a crash before this step, Dir.Load does so if
//     the stored one lies above the log end.
//
// # Example
//
// A log with the segments 0, 100 and 200 is synced up to its end at 250, and its stored recovery point is 249. It is
// truncated to 145, which lies in the batch 140-149:
//
//	0                 100     140        200           250
//	├─────────────────┼────────┼──────────┼─────────────┤
//	                           └─ new end
//
// Step 4 stores the recovery point 139. Step 6 removes segment 200 and the snapshot at 200, and shortens segment 100.
// After a crash between those two changes, the log ends at 200. With the old recovery point, recovery would have
// reported the offsets [200, 249) as damaged, and kept the log offline.
//
// # Emptying a log
//
// If the new end lies below the first segment or the log start, truncateFully replaces all segments with an empty one.
// It also does so if no record would remain and the leader epoch below the log start is unknown. It keeps the recovery
// point at 0 until the new segment is durable.
//
// # Files
//
//	diverged.go                      sets records aside first if they may be committed
//	cleanup.go, backgroundsync.go    steps 3 and 4
//	storage/folder/segments.go       removing segments in an order that recovery understands
//	storage/segment/truncate.go      shortening one segment and its indexes
//	storage/producer/undo.go         taking batches back from the producer state
//
// See docs/decisions/0111-one-policy-destroys-records.md.
func (w *writer) truncateTo(t *task.T, offset int64) (err error) {
	defer postconditions{w.Log}.truncated(offset, &err)

	l := w.Log
	end := l.LogEndOffset()
	if offset >= end {
		// There is no record to remove, but this replica may have led an epoch without appending. That epoch would
		// claim the offsets of the batches that are fetched next, which may have an older epoch.
		return w.epochs.dropEmptyEpochs(t, end)
	}

	segs := *l.segs.Load()

	// The emptied log begins no higher than its old start. Compaction may have removed this replica's records below the
	// offset, but the leader may still have records there, and they must be fetched.
	if offset < segs[0].Base {
		return w.truncateFully(t, min(offset, l.LogStartOffset()))
	}
	newEnd, err := w.endAfterTruncation(t, segs, offset)
	if err != nil {
		return l.failed(t, err)
	}
	if newEnd.offset < l.LogStartOffset() {
		return w.truncateFully(t, min(offset, l.LogStartOffset()))
	}
	if newEnd.offset == l.LogStartOffset() && !w.epochs.knowsEpochBelowStart() {
		// No record remains, but the producer state still describes the records below the log start. Their leader
		// epoch is unknown, so they cannot be checked for divergence from the leader's log. Truncate fully, which
		// drops that state too.
		return w.truncateFully(t, newEnd.offset)
	}

	if err := w.cleanup.invalidate(t, w, newEnd.base); err != nil {
		return err
	}
	if err := w.gaps.beforeTruncation(t, w, segs[segment.Floor(segs, offset)], newEnd); err != nil {
		return err
	}
	if err := w.lowerRecoveryPoint(t, newEnd.offset, newEnd.offset-1); err != nil {
		return err
	}

	w.setTruncating(true)
	defer w.setTruncating(false)

	// Note the high watermark before hideAbove lowers it.
	committed := l.HighWatermark()
	keep, gone := w.hideAbove(segs, newEnd)
	l.syncer.wakeWaiters()

	if err := w.truncateFiles(t, keep, gone, newEnd); err != nil {
		return l.failed(t, err)
	}

	// The shortened segment must be durable before the epochs are trimmed and before the next append. A power loss
	// could otherwise bring the removed batches back, without their epochs or behind new batches.
	if err := w.syncer.exclusive(t, keep.Appender().Sync); err != nil {
		return err
	}

	if err := w.afterTruncation(t, newEnd.offset); err != nil {
		return err
	}
	if err := w.lowerMark(t, committed); err != nil {
		return err
	}

	w.background.uncover(t, newEnd.pos)
	l.observe(Event{Kind: LogTruncated, From: end, Offset: newEnd.offset})
	return nil
}

// endAfterTruncation returns the log end after a truncation to offset. A batch that contains offset is removed whole.
func (w *writer) endAfterTruncation(t *task.T, segs []*segment.Segment, offset int64) (position, error) {
	s := segs[segment.Floor(segs, offset)]
	if offset == s.Base {
		return position{offset, s.Base, 0}, nil
	}

	if err := w.folder.Load(t, s); err != nil {
		return position{}, err
	}
	var buf []byte
	pos, err := s.Floor(t, offset-1, &buf)
	if err != nil {
		return position{}, err
	}

	newEnd := position{s.Base, s.Base, pos}
	err = s.Walk(t, pos, s.Size(), segment.LookupChunk, func(_ *segment.Scanner, b *segment.Batch) (bool, error) {
		if b.LastOffset() >= offset {
			return false, nil
		}
		newEnd.offset, newEnd.pos = b.NextOffset(), b.End()
		return newEnd.offset < offset, nil // stop as early as possible, because later batches may be damaged
	})
	return newEnd, err
}

// lowerRecoveryPoint durably lowers the recovery point before a truncation to offset. Otherwise, if a crash
// tore the records appended after the truncation, recovery would report damage to synced data. The argument
// "most" caps the recovery point, and holds back shared syncs, until hideAbove or Syncer.liftRecoveryPoint removes the cap.
//
// The call is needed even if only unsynced records are removed, because the stored point may equal offset, the
// new log end. If the segment then rolled, recovery would trust its unsynced indexes (see
// Syncer.recoveryPoint).
func (w *writer) lowerRecoveryPoint(t *task.T, offset, most int64) error {
	if err := w.withdrawPoint(t, anyPoint); err != nil {
		return err
	}

	w.mu.Lock()
	lower := w.syncer.beginTruncation(offset, most)
	// A sync that is running now must not raise the synced end to the old log end when it finishes.
	w.truncations++
	w.mu.Unlock()

	if !lower {
		return nil
	}
	if err := w.Dir().checkpoints.WriteRecoveryPoints(t); err != nil {
		w.syncer.liftRecoveryPoint() // syncs must resume: on a full disk, w.failed leaves the metadata log online
		return w.failed(t, err)
	}
	return nil
}

// lowerMark checkpoints the high watermark if a truncation has lowered it from the value `before`. That must
// happen ahead of the next append, or a restart would read the old checkpoint and treat the new records as
// committed.
func (w *writer) lowerMark(t *task.T, before int64) error {
	if w.HighWatermark() >= before {
		return nil
	}
	if err := w.Dir().checkpoints.WriteHighWatermarks(t); err != nil {
		return w.failed(t, err)
	}
	return nil
}

// hideAbove hides from readers the batches from the given position onwards. It returns the new active segment
// and the segments to remove.
func (w *writer) hideAbove(segs []*segment.Segment, newEnd position) (keep *segment.Segment, gone []*segment.Segment) {
	w.mu.Lock()
	defer w.mu.Unlock()

	n := segment.Floor(segs, newEnd.base) + 1
	keep = segs[n-1]
	gone = segs[n:]
	list := slices.Clone(segs[:n])
	w.segs.Store(&list)

	w.truncations++
	w.syncer.truncated(newEnd.offset, segs[n-1:])

	// New batches will have the removed offsets at other file positions. A read from a cached position could then begin
	// in the middle of a batch.
	w.recent.reset()
	keep.SetSize(newEnd.pos)
	w.leo = newEnd
	w.lso = unresolved(-1)
	if w.hw.offset >= newEnd.offset {
		w.hw = newEnd
	}

	return keep, gone
}

// truncateFiles removes the segments listed in "gone", newest first so that a crash leaves no gap. It then
// truncates the segment "keep" at newEnd.pos. It durably removes the producer snapshots above newEnd.offset, which
// describe the removed batches.
func (w *writer) truncateFiles(t *task.T, keep *segment.Segment, gone []*segment.Segment, newEnd position) error {
	for _, s := range gone {
		s.Unpin(t) // the segment has left the log, so nothing else would unpin it after a failure
	}

	if err := w.removeTail(t, gone, newEnd.offset); err != nil {
		return err
	}
	return keep.Truncate(t, newEnd.pos, newEnd.offset, w.Config().IndexIntervalBytes)
}

// removeTail durably removes a log's last segments, or all of them, and the producer snapshots above an offset.
func (w *writer) removeTail(t *task.T, gone []*segment.Segment, above int64) error {
	if err := w.folder.Summaries.Withdraw(t, gone); err != nil {
		return err
	}

	// Passing true empties the .log files, so that readers that still have them open cannot send the removed batches.
	if err := w.folder.DiscardDurably(t, gone, true); err != nil {
		return err
	}

	// The snapshots go last, because a segment that remains after a crash needs the one at its base offset.
	if err := w.folder.Snapshots.Remove(t, func(o int64) bool { return o > above }); err != nil {
		return err
	}

	// The removals must be durable before the log grows again. A snapshot that a power loss brought back would seem to
	// describe the new batches, or to show that segments before them are lost.
	return w.folder.Disk().SyncDir(t, w.folder.HeldPath())
}

// afterTruncation restores the epochs and the producer state as of the new log end.
func (w *writer) afterTruncation(t *task.T, end int64) error {
	w.mu.Lock()
	next := w.epochs.cache.Clone()
	hw := w.hw.offset
	undone := w.producers.state.Undo(end)
	w.mu.Unlock()

	if next.TruncateFromEnd(end) {
		if err := w.epochs.storeEpochs(t, next); err != nil {
			return err
		}
	}

	if undone {
		return nil
	}
	return w.producers.rebuild(t, w, end, hw)
}

// TruncateFullyAt empties the log and lets it begin again at offset, with no epochs and no
// producers.
func (l *Log) TruncateFullyAt(t *task.T, offset int64) error {
	w := l.enter(t)
	defer l.gate.Leave(t)
	if err := l.Err(); err != nil {
		return err
	}
	return w.truncateFully(t, offset)
}

func (w *writer) truncateFully(t *task.T, offset int64) (err error) {
	defer postconditions{w.Log}.restarted(offset, false, &err)
	if offset < 0 {
		panic(fmt.Sprintf("storage: %s: truncating to offset %d", w.Name(), offset))
	}

	if err := w.tier.withdrawEviction(t); err != nil {
		return err
	}
	reporter{w.Log}.droppingProducers(offset)
	if err := w.cleanup.invalidate(t, w, 0); err != nil {
		return err
	}

	end := w.LogEndOffset()
	committed := w.HighWatermark()
	raisesStartBy := offset - w.LogStartOffset()

	// A crash may leave any prefix of the segments. Lower the recovery point to 0, so that recovery trusts none of
	// them. A point just below offset would not do: offset may lie above the old batches, and recovery would report
	// those that are already removed as damage.
	if err := w.lowerRecoveryPoint(t, offset, 0); err != nil {
		return err
	}
	defer w.syncer.liftRecoveryPoint()

	// Remove the old segments first, because the new one may have the same name as one of them.
	w.setTruncating(true)
	defer w.setTruncating(false)
	if err := w.removeTail(t, *w.segs.Load(), -1); err != nil {
		return w.failed(t, err)
	}

	s, err := w.folder.NewActive(t, offset)
	if err != nil {
		return w.failed(t, err)
	}
	producers := w.folder.Snapshots.NoProducers(t, offset)

	w.mu.Lock()
	list := []*segment.Segment{s}
	w.segs.Store(&list)
	w.truncations++
	w.rewrites++
	w.recent.reset()
	w.leo = position{offset, offset, 0}
	w.hw = w.leo
	w.lso = w.leo
	w.start = offset
	w.syncer.emptied(offset)
	w.producers.restart(producers)
	w.mu.Unlock()

	if err := w.epochs.storeEpochs(t, epoch.Cache{}); err != nil {
		return err
	}
	if err := w.folder.Disk().SyncDir(t, w.folder.HeldPath()); err != nil {
		return w.failed(t, err)
	}

	// If the log start was lowered, checkpoint it now. Otherwise the next startup would find a log that ends below
	// its stored start, and empty it. A raised log start can wait for the next checkpoint, because the first
	// segment's name implies it unless the log is tiered. Waiting saves many checkpoint writes when thousands of
	// logs are emptied at once. The exception is a rise by one, which recovery would take for a missing segment of one record.
	storeNow := raisesStartBy < 0 || raisesStartBy == 1
	if storeNow || w.topic == MetadataTopic || w.Config().Tiered {
		if err := w.Dir().checkpoints.WriteLogStarts(t); err != nil {
			return w.failed(t, err)
		}
	} else {
		w.Dir().checkpoints.startsDirty.Store(true)
	}
	if err := w.lowerMark(t, committed); err != nil {
		return err
	}
	w.observe(Event{Kind: LogTruncated, From: end, Offset: offset})
	return nil
}

func (w *writer) setTruncating(on bool) {
	w.mu.Lock()
	w.truncating = on
	w.mu.Unlock()
}

// checkBeforeTruncation returns ErrCorrupt if a truncation to the offset would rebuild indexes or producer
// state from damaged batches. It verifies cached batches too, because read-ahead caches damaged bytes,
// and meeting those after the files have changed would fail the directory.
func (w *writer) checkBeforeTruncation(t *task.T, segs []*segment.Segment, offset int64) error {
	if w.topic == MetadataTopic || offset < segs[0].Base || offset >= w.LogEndOffset() {
		return nil
	}

	first := max(segment.Floor(segs, min(offset, w.HighWatermark())), 0)
	last := segment.Floor(segs, offset)
	// canUndo also loads the indexes of a sealed segment. Without them, TruncationReadsFrom returns the base offset.
	undo := w.canUndo(t, segs, offset)

	// If a producer snapshot is lost or damaged, the replay begins in an earlier segment, and would meet damage there
	// only after the files have changed.
	if !undo {
		first = w.folder.Snapshots.ReplayStart(t, segs[:first+1])
	}

	for _, s := range segs[first : last+1] {
		indexesOnly := undo && !s.Damage.Doubtful() // an undo replays nothing, and only the last segment is indexed again
		if s.Base >= offset || (indexesOnly && s != segs[last]) {
			continue
		}
		from := s.Base
		if indexesOnly {
			from = s.TruncationReadsFrom(t, offset)
		}
		err := w.folder.WalkVerified(t, s, from, new([]byte), func(_ *segment.Scanner, b *segment.Batch) (bool, error) { return b.NextOffset() < offset, nil })
		if errors.Is(err, ErrCorrupt) {
			return err
		}
	}
	return nil
}

// canUndo reports whether a truncation to offset needs no replay of the producer state.
func (w *writer) canUndo(t *task.T, segs []*segment.Segment, offset int64) bool {
	newEnd, err := w.endAfterTruncation(t, segs, offset)
	w.mu.Lock()
	defer w.mu.Unlock()
	return err == nil && w.producers.state.CanUndo(newEnd.offset)
}
