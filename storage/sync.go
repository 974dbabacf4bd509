package storage

import (
	"cmp"
	"errors"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/internal/segment"
)

// SyncTo waits until everything below offset is durable. Of all who wait, the first syncs,
// for what all have appended by then; the others park until it is done. What is staged is written
// first; an offset that is above the log end then is taken for the log end.
func (l *Log) SyncTo(t *task.T, offset int64) (err error) {
	post := postconditions{l}
	defer post.synced(offset, post.prior(), &err)
	l.mu.Lock()
	staged := l.stagedEnd > 0
	l.mu.Unlock()
	if staged {
		l.enter(t)
		l.gate.Leave(t)
	}
	return l.syncUntil(t, func() bool { return l.synced >= min(offset, l.leo.offset) })
}

// Flush makes everything durable that was appended before.
func (l *Log) Flush(t *task.T) error { return l.SyncTo(t, l.NextOffset()) }

// syncUntil syncs, or waits for those who do, until done, which is called under mu.
func (l *Log) syncUntil(t *task.T, done func() bool) error {
	for {
		if err := l.dirErr(); err != nil {
			return err
		}
		l.mu.Lock()
		if err := l.errLocked(); err != nil {
			l.mu.Unlock()
			return err
		}
		if done() {
			l.mu.Unlock()
			return nil
		}
		if l.syncing || l.pointMax != noPointMax {
			// Somebody is at it, or a truncation is: what it removes needs no sync.
			l.syncWaiters = append(l.syncWaiters, t)
			l.mu.Unlock()
			l.awaitSync(t)
			continue
		}
		l.syncing = true
		l.mu.Unlock()
		err := l.syncOnce(t)
		l.endSync()
		if err != nil {
			return err
		}
	}
}

// syncAlone calls sync as the one task that may sync, and takes the log offline if it fails.
// The kernel reports a failure once: another sync of the file would succeed without the lost writes.
// The caller holds the gate, so the files of a log that is being deleted are still there.
func (l *Log) syncAlone(t *task.T, sync func(*task.T) error) error {
	l.mu.Lock()
	for l.syncing && l.err == nil {
		l.syncWaiters = append(l.syncWaiters, t)
		l.mu.Unlock()
		l.awaitSync(t)
		l.mu.Lock()
	}
	if err := l.err; err != nil {
		l.mu.Unlock()
		return err
	}
	l.syncing = true
	l.mu.Unlock()
	defer l.endSync()
	if err := sync(t); err != nil {
		return l.failed(t, err)
	}
	return nil
}

// awaitSync parks one of syncWaiters until a sync or a truncation ends, or the log goes offline.
func (l *Log) awaitSync(t *task.T) {
	t.ParkHard()
	l.forgetWaiter(t)
}

// syncIdle reports that everything is durable, and that no sync is under way or asked for. Under mu.
func (l *Log) syncIdle() bool {
	return l.synced >= l.leo.offset && len(l.unsealed) == 0 && !l.syncing && !l.indexSyncs.owed()
}

// endSync lets the next task sync.
func (l *Log) endSync() {
	l.mu.Lock()
	l.syncing = false
	wake := l.syncWaiters
	l.syncWaiters = nil
	l.mu.Unlock()
	for _, w := range wake {
		w.Wake()
	}
}

// forgetWaiter takes a task off the list that a spurious wake left on it.
func (l *Log) forgetWaiter(t *task.T) {
	l.mu.Lock()
	if i := slices.Index(l.syncWaiters, t); i >= 0 {
		l.syncWaiters = slices.Delete(l.syncWaiters, i, i+1)
	}
	l.mu.Unlock()
}

// syncOnce syncs all that is not durable now. Its caller set l.syncing.
func (l *Log) syncOnce(t *task.T) error {
	l.mu.Lock()
	from, to, generation := l.synced, l.leo.offset, l.truncations
	names := l.namesDirty
	l.namesDirty = false
	sealed := slices.Clone(l.unsealed)
	segs := *l.segs.Load()
	path := l.folder.HeldPath()
	indexes := l.indexSyncs
	l.mu.Unlock()

	summaries := l.folder.SummarizeSealed(segs, sealed, to) // first, so that they describe nothing unsynced
	err := l.folder.SyncFiles(t, segs, sealed, from, path)
	if active := segs[len(segs)-1]; err == nil && indexes.owed() {
		err = cmp.Or(active.SyncIndexes(t), active.SyncTxns(t))
	}
	if err == nil && names {
		err = l.env.Disk.SyncDir(t, path)
	}
	if err == nil {
		err = l.folder.StoreSummaries(t, summaries)
	}
	if n := len(sealed); err == nil && n > 0 && sealed[n-1] == segs[len(segs)-1] { // a clean stop
		err = l.folder.PruneSummaries(t)
	}
	l.mu.Lock()
	removed := generation != l.truncations || l.closed
	l.namesDirty = l.namesDirty || names && (err != nil || removed)
	l.mu.Unlock()
	if removed && (errors.Is(err, ErrClosed) || errors.Is(err, disk.ErrNotExist)) {
		return nil // the file was removed meanwhile; the caller looks again
	}
	if err != nil {
		return l.failed(t, err)
	}
	// Another log of the directory may have failed: nothing of it is acknowledged any more.
	if err := l.dirErr(); err != nil {
		return err
	}
	nowMs := t.UnixMilli()
	l.mu.Lock()
	if generation != l.truncations {
		// What was synced may not be what is there now: a cut segment may even have been
		// appended to and sealed again. The caller looks again.
		l.mu.Unlock()
		return nil
	}
	l.synced = to
	l.unsealed = slices.DeleteFunc(l.unsealed, func(s *segment.Segment) bool { return slices.Contains(sealed, s) })
	l.indexSyncs.done = indexes.asked
	l.lastFlushMs = nowMs
	fn := l.onSynced
	l.mu.Unlock()
	if to == from {
		return nil
	}
	l.observe(Event{Kind: LogFlushed, From: from, Offset: to})
	if fn != nil {
		fn(to)
	}
	return nil
}

// flushIfDue does what flush.messages above 1 asks for after an append; for 1 the caller
// syncs when it has appended everywhere (AppendInfo.MustSync). It owes flush.ms.
func (l *Log) flushIfDue(t *task.T, info *AppendInfo) error {
	l.mu.Lock()
	messages, ms := l.cfg.FlushMessages, l.cfg.FlushMs
	unflushed := l.leo.offset - l.synced
	l.mu.Unlock()
	if ms > 0 && unflushed > 0 {
		l.oweFlush(t, ms)
	}
	if messages > 1 && unflushed >= messages {
		return l.SyncTo(t, info.LastOffset+1)
	}
	return nil
}
