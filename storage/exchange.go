package storage

import (
	"errors"
	"fmt"
	"slices"

	"seedlog/clock/task"
	"seedlog/storage/destroy"
	"seedlog/storage/internal/files"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/segment"
)

// errNotEqual: a copy that its maker says is complete is not.
var errNotEqual = errors.New("future replica has not caught up")

// Exchange moves the log into the directory of its copy: the copy's files become the log's, and
// those it had are deleted. The Log stays the same one to all who use it; who reads starts over,
// who appends waits, and goes on in the new directory.
//
// complete is called while nothing is appended or truncated, and copies what is missing. It
// reports whether the copy has the same records as the log then, no more and no less; if not
// nothing is done, and Exchange is false.
//
//	copy: all synced, epochs written        a crash leaves the log
//	<to>/…-future  -> <to>/<name>, synced   … either; both have the same, see replica.
//	the Log takes the copy's segments
//	<from>/<name>  -> …-delete, synced      … the new one
//
// An error is the copy's or its directory's, unless the log's own Err tells otherwise, and the
// log stays where it was. That the old files cannot be removed takes the old directory offline,
// which concerns the log no more.
func (l *Log) Exchange(t *task.T, future *Log, complete func(t *task.T) (bool, error)) (moved bool, err error) {
	w := l.enter(t)
	defer l.gate.Leave(t)
	post := postconditions{l}
	defer post.segmentsReplaced("a move", post.prior(), &err)
	if err := l.Err(); err != nil {
		return false, err
	}
	if done, err := complete(t); err != nil || !done {
		return false, err
	}
	w.refusePendingPoints(t)
	// Nothing is in doubt in the old files, and nobody syncs them while they change.
	if err := l.syncUntil(t, l.syncIdle); err != nil {
		return false, err
	}
	copied := future.enterStaged(t)
	defer future.gate.Leave(t)
	if err := copied.settleCopy(t, w); err != nil {
		return false, err
	}
	if err := destroy.Check(l.LogStartOffset(), l.LogEndOffset(), destroy.Replaced{End: future.SyncedEnd()}); err != nil {
		return false, err
	}
	to, err := copied.takeName(t, l)
	if err != nil {
		return false, err
	}
	from, old := l.Dir(), l.Path()
	end := l.LogEndOffset()
	gone := w.takeSegments(copied, to)
	l.wakeSyncWaiters()
	future.Dir().rehome(t, l)
	w.growth, w.gaps = growth{}, gapMarker{copied.gaps.present, end}
	w.uncover(t, l.active().Size())
	from.retire(t, l, old, gone)
	l.observe(Event{Kind: LogMoved, Offset: end})
	return true, nil
}

// settleCopy makes all of the copy durable, its derived files and the log's own epochs and
// producers with it: those that have no record are nowhere else. Under both gates.
func (w *writer) settleCopy(t *task.T, l *writer) error {
	if err := w.Err(); err != nil {
		return err
	}
	mine, its := w.Offsets(), l.Offsets()
	if mine.LogStart != its.LogStart || mine.LogEnd != its.LogEnd {
		return fmt.Errorf("%w: %s has offsets [%d, %d), and its future replica [%d, %d)", errNotEqual, l.Name(), its.LogStart, its.LogEnd, mine.LogStart, mine.LogEnd)
	}
	if err := w.withdrawPoint(t, anyPoint); err != nil { // it has the copy's producers
		return err
	}
	l.mu.Lock()
	epochs := l.epochs.Clone()
	l.mu.Unlock()
	if err := w.storeEpochs(t, epochs); err != nil {
		return err
	}
	if err := w.active().WriteIndexes(t, true); err != nil {
		return w.failed(t, err)
	}
	w.mu.Lock()
	w.namesDirty = true
	w.mu.Unlock()
	if mine.LogEnd > 0 {
		if err := w.folder.ReplaceSnapshot(t, mine.LogEnd, l.encodeProducers()); err != nil {
			return w.failed(t, err)
		}
	}
	return w.syncUntil(t, func() bool { return w.syncIdle() && !w.namesDirty })
}

// takeName renames the copy's directory to the log's name, durably. It undoes that if the log has gone
// offline meanwhile, because its users do not expect it back. Under both gates.
func (w *writer) takeName(t *task.T, l *Log) (to string, err error) {
	d := w.Dir()
	from := w.Path()
	to = d.path + "/" + w.Name()
	if err := d.renameFolder(t, from, to); err != nil {
		return "", d.fault(t, err)
	}
	if offline := l.Err(); errors.Is(offline, ErrOffline) {
		if err := d.renameFolder(t, to, from); err != nil {
			return "", d.fault(t, err)
		}
		return "", offline
	}
	d.files.FolderRenamed(from, to, func() (handles []*files.Handle) {
		for _, s := range *w.segs.Load() {
			handles = append(handles, s.Handles()...)
		}
		return handles
	})
	d.trash.FolderRenamed(from, to)
	return to, d.Err()
}

// renameFolder renames a folder of this directory, durably.
func (d *Dir) renameFolder(t *task.T, from, to string) error {
	if err := d.env.Disk.Rename(t, from, to); err != nil {
		return err
	}
	return d.env.Disk.SyncDir(t, d.path)
}

// takeSegments lets the log be the copy, and returns the segments that it had. What is known of
// producers, epochs and the high watermark is the same in both, and stays. Under both gates.
func (w *writer) takeSegments(f *writer, path string) (gone []*segment.Segment) {
	f.mu.Lock()
	segs, leo, synced, marked := *f.segs.Load(), f.leo, f.synced, f.marked
	f.segs.Store(new([]*segment.Segment))
	f.closed = true
	f.pointMax = leo.offset - 1 // a checkpoint that has f on its list speaks of the log, which goes on
	f.mu.Unlock()
	w.mu.Lock()
	defer w.mu.Unlock()
	gone = *w.segs.Load()
	w.dir.Store(f.Dir())
	w.folder.Replaced(path)
	w.marked, w.evicted = marked, f.evicted
	w.cleanupState = cleanupState{cuts: w.cuts + 1} // the copy may be less compacted
	w.segs.Store(&segs)
	w.truncations++
	w.recent.reset()
	hw := w.hw.offset
	w.leo, w.lso, w.hw = leo, unresolved(-1), unresolved(hw)
	if hw == leo.offset {
		w.hw = leo
	}
	w.synced, w.loadedPoint, w.namesDirty = synced, f.loadedPoint, false
	w.dueAt.index, w.dueAt.listed = 0, false
	return gone
}

// rehome lists the log in place of its copy.
func (d *Dir) rehome(t *task.T, l *Log) {
	l.writer.sweptBy = d // the copy has pinned its active segment
	d.sweepLater(t, l)
	d.mu.Lock()
	d.setLog(l.Name(), l)
	d.mu.Unlock()
	l.mu.Lock()
	at := l.dueAt.flush
	list := at != 0 && !l.dueAt.listed
	l.dueAt.listed = l.dueAt.listed || list
	l.mu.Unlock()
	if list {
		d.owe(l, true, at)
	}
}

// retire deletes the files that the log had in this directory. It is where it is: what fails
// here is this directory alone.
func (d *Dir) retire(t *task.T, l *Log, path string, gone []*segment.Segment) {
	to := d.retiredPath(l, layout.DeleteDirSuffix)
	err := d.renameFolder(t, path, to)
	d.mu.Lock()
	d.setLog(l.Name(), nil)
	d.dropNumbers(l.Name())
	d.mu.Unlock()
	for _, s := range slices.Backward(gone) {
		err = errors.Join(err, s.Close(t))
	}
	if err != nil && d.Err() == nil {
		d.failed(t, err)
		return
	}
	d.trash.AddFolder(to, l.folder.DeleteDue(t))
}
