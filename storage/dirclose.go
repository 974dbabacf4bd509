package storage

import (
	"errors"
	"fmt"
	"slices"

	"seedlog/clock/task"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/segment"
	"seedlog/storage/producer"
)

// reset makes the log an empty one that nobody has loaded.
func (l *Log) reset() {
	l.segs.Store(new([]*segment.Segment))
	l.producers = producer.NewState(0)
	l.lso = unresolved(-1)
	l.hw = unresolved(0)
	l.leo = unresolved(0)
	l.pointMax = noPointMax
}

// Delete takes a log out of service: its directory is renamed to -delete, durably, and
// unlinked after file.delete.delay.ms. It works on a directory that is offline, too, for it
// may be what makes room.
func (d *Dir) Delete(t *task.T, l *Log) error {
	to, err := d.remove(t, l, layout.DeleteDirSuffix)
	if err != nil {
		return err
	}
	l.Dir().trash.AddFolder(to, l.folder.DeleteDue(t))
	l.observe(Event{Kind: LogDeleted})
	return nil
}

// Stray takes a log out of service and keeps its directory, renamed to -stray, for an
// operator to look at.
func (d *Dir) Stray(t *task.T, l *Log) error {
	_, err := d.remove(t, l, layout.StrayDirSuffix)
	return err
}

func (d *Dir) remove(t *task.T, l *Log, suffix string) (to string, err error) {
	l.markClosed()
	l.enter(t).refusePendingPoints(t) // the path may come to belong to a new log
	defer l.gate.Leave(t)
	d = l.Dir() // it may just have moved
	to = d.retiredPath(l, suffix)
	if err := d.env.Disk.Rename(t, l.Path(), to); err != nil {
		return "", d.fault(t, err)
	}
	l.mu.Lock()
	l.folder.Renamed(to)
	l.mu.Unlock()
	d.mu.Lock()
	d.setLog(l.Name(), nil)
	d.dropNumbers(l.Name())
	d.mu.Unlock()
	err = errors.Join(l.closeSegments(t), d.env.Disk.SyncDir(t, d.path))
	if err != nil && d.Err() == nil {
		return to, d.fault(t, err)
	}
	return to, nil
}

// retiredPath returns a new path for a folder with files that have left a log.
func (d *Dir) retiredPath(l *Log, suffix string) string {
	return fmt.Sprintf("%s/%s.%016x%016x%s", d.path, layout.Trimmed(l.Name()), d.random(1<<62), d.random(1<<62), suffix)
}

// markClosed refuses what begins from here on, and lets go who waits.
func (l *Log) markClosed() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.wakeSyncWaiters()
}

func (l *Log) closeSegments(t *task.T) error {
	var first error
	for _, s := range *l.segs.Load() {
		if err := s.Close(t); err != nil && first == nil {
			first = err
		}
	}
	return first
}

// closeTasks is how many logs a clean stop syncs at once.
const closeTasks = 8

// CloseClean flushes and closes every log, writes the checkpoints and, if nothing of that
// failed, the clean-shutdown marker with the broker's epoch; then it gives the lock back.
func (d *Dir) CloseClean(t *task.T, brokerEpoch int64) error {
	d.stop(t)
	err := d.Err()
	all := d.Logs()
	logs := slices.DeleteFunc(all, func(l *Log) bool { return l.errAlone() != nil })
	corrupt := len(logs) < len(all)
	if err == nil {
		err = d.each(t, "close", closeTasks, len(logs), func(t *task.T, i int) error { return logs[i].closeClean(t) })
	}
	if err == nil {
		err = errors.Join(d.CheckpointRecoveryPoints(t), d.CheckpointLogStarts(t), d.CheckpointHighWatermarks(t))
	}
	// A log that is offline keeps its damage: the next start has to look at it again.
	if err == nil && !corrupt {
		err = writeCleanMarker(t, d.env.Disk, d.path, brokerEpoch)
	}
	return errors.Join(err, d.release(t))
}

// Close closes without marker and flush: the next start recovers.
func (d *Dir) Close(t *task.T) error {
	d.stop(t)
	return d.release(t)
}

// stop ends the directory's own tasks.
func (d *Dir) stop(t *task.T) {
	d.group.Stop()
	d.group.Wait(t)
}

func (d *Dir) release(t *task.T) error {
	var first error
	for _, l := range d.Logs() {
		l.markClosed()
		l.enter(t)
		err := l.closeSegments(t)
		l.gate.Leave(t)
		if err != nil && first == nil {
			first = err
		}
	}
	first = errors.Join(first, d.files.Close(t))
	if d.lock == nil {
		return first
	}
	return errors.Join(first, d.lock.Close(t))
}

// errAlone is what is wrong with the log, its directory aside.
func (l *Log) errAlone() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.errLocked()
}

// closeClean makes everything of the log durable and ends its service.
func (l *Log) closeClean(t *task.T) error {
	w := l.enter(t)
	defer l.gate.Leave(t)
	if err := l.Err(); err != nil {
		return err // the producers may know of staged batches that were not written
	}
	if w.untouched() {
		l.markClosed()
		return nil
	}
	s := l.active()
	if err := s.Seal(t); err != nil {
		return l.failed(t, err)
	}
	// The snapshot only shortens the next start, which needs the ballast more.
	if end := l.LogEndOffset(); end > 0 && !l.Dir().space.Exhausted() {
		if err := l.folder.ReplaceSnapshotIfRoom(t, end, w.encodeProducers()); err != nil {
			return l.failed(t, err)
		}
	}
	l.mu.Lock()
	l.unsealed = append(l.unsealed, s)
	l.namesDirty = true
	l.mu.Unlock()
	err := l.syncUntil(t, func() bool { return l.synced >= l.leo.offset && len(l.unsealed) == 0 })
	l.markClosed()
	return err
}

// untouched reports whether the log's files are already as a clean stop leaves them.
func (w *writer) untouched() bool {
	w.mu.Lock()
	end, settled := w.leo.offset, w.truncations == 0 && !w.namesDirty && len(w.unsealed) == 0
	w.mu.Unlock()
	return settled && w.active().Untouched() && (end == 0 || w.folder.HasSnapshot(end))
}
