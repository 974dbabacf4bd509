package storage

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"seedlog/clock/task"
	"seedlog/disk"
)

// A log is unloaded if its recovery met damage. Its end and its producers are unknown, so it is
// offline. Survey still lists its segments and epochs, for its own repair and for that of other
// replicas. Log.synced holds its recovery point.

// Unloaded reports whether the log is offline because its recovery met damage.
func (l *Log) Unloaded() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.unloaded && !l.closed
}

// repairable returns nil if the log serves, or is unloaded in a directory that does.
func (l *Log) repairable() error {
	if l.Unloaded() {
		return l.dirErr()
	}
	return l.Err()
}

// surveyUnloaded reads the segments, newest first, until one has holes. Recovery reads only the newest.
func (l *Log) surveyUnloaded(t *task.T) error {
	l.enter(t)
	defer l.gate.Leave(t)
	if err := l.repairable(); err != nil {
		return err
	}
	for _, s := range *l.segs.Load() {
		if x, err := l.extent(s); err == nil && len(x.holes) > 0 && x.holesRemain(t) {
			return nil
		}
	}
	return l.surveyFiles(t, false)
}

// surveyFiles lists the segments of an unloaded log and finds the holes in all of them, or in the
// newest one that has any. It writes nothing.
func (l *Log) surveyFiles(t *task.T, all bool) error {
	list, err := l.env.Disk.ReadDir(t, l.path)
	if err != nil {
		return err
	}
	v := l.cleanupView()
	p := loading{l: l, checkpoint: v.SyncedEnd, cleaned: v.cleanerOffset}
	p.list(logFiles(list))
	if err := errors.Join(p.readEpochs(t), p.readSummaries(t)); err != nil {
		return err
	}
	p.segs = p.segs[max(floorSegment(p.segs, v.LogStart), 0):]
	var missing []*segment
	for i, s := range slices.Backward(p.segs) {
		x, end := extentOf(p.segs, i), s.base
		x.epochs, x.point = p.epochs, v.SyncedEnd
		s.offsets.loaded, s.times.loaded = true, true
		s.holes, err = x.findHoles(t, func(b *batch) {
			s.note(b, v.cfg.IndexIntervalBytes)
			end = b.NextOffset()
		})
		l.reportHoles(s.holes)
		if n := len(s.holes); n > 0 {
			end = max(end, s.holes[n-1].To)
		}
		var after []*segment
		if err == nil && x.end <= x.point {
			after, err = p.describeMissing(t, i, end)
		}
		if err != nil {
			return errors.Join(err, p.close(t))
		}
		if missing = append(missing, after...); len(s.holes)+len(missing) > 0 && !all {
			break
		}
	}
	p.segs = append(p.segs, missing...)
	slices.SortFunc(p.segs, func(a, b *segment) int { return cmp.Compare(a.base, b.base) })
	l.mu.Lock()
	l.epochs = p.epochs
	l.mu.Unlock()
	l.resetSegments(t, p.segs)
	return nil
}

// resetSegments replaces the segments of an unloaded log. Under the Gate.
func (l *Log) resetSegments(t *task.T, segs []*segment) {
	l.mu.Lock()
	old := *l.segs.Load()
	l.segs.Store(&segs)
	l.truncations++
	l.mu.Unlock()
	for _, s := range old {
		_ = s.close(t) // nothing is unsynced
	}
}

// Reload recovers an unloaded log after its repair. SetConfig must not be called meanwhile.
func (l *Log) Reload(t *task.T) error {
	l.enter(t)
	defer l.gate.Leave(t)
	if err := l.repairable(); err != nil || !l.Unloaded() {
		return err
	}
	d := l.Dir()
	l.resetSegments(t, nil)
	if err := d.loadLog(t, l, nil); err != nil {
		return d.fault(t, err)
	}
	l.mu.Lock()
	l.cleanerOffset = 0 // a patch may hold records that compaction had removed
	l.mu.Unlock()
	if err := errors.Join(d.CheckpointHighWatermarks(t), d.CheckpointCleanerOffsets(t)); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.err, l.unloaded = nil, false
	return nil
}

// replaceUnloaded replaces a segment by a patched copy, in the steps of a replacement. Under the Gate.
func (l *Log) replaceUnloaded(t *task.T, s *segment, patches []*patch) error {
	written, err := l.writePatched(t, s, patches)
	if err != nil {
		for _, path := range written {
			_ = l.env.Disk.Remove(t, path+cleanedSuffix) // or else recovery does
		}
		return err
	}
	_ = s.close(t) // its positions are those of the old file
	if err := l.swapUnloaded(t, written); err != nil {
		return l.failed(t, err)
	}
	return nil
}

// writePatched writes the .cleaned files of a patched segment, and returns their final paths.
func (l *Log) writePatched(t *task.T, s *segment, patches []*patch) (written []string, err error) {
	x, err := l.extent(s)
	if err != nil {
		return nil, err
	}
	dk, cfg := l.env.Disk, l.Config()
	txns, err := readFile(t, dk, s.txns.h.path)
	if err != nil && !errors.Is(err, disk.ErrNotExist) {
		return nil, err
	}
	aborted, _ := s.loadTxns(t) // a damaged one is copied too, so that recovery rebuilds it
	seg := newSegment(l.env.RT, s.files, l.path, s.base, &cfg)
	err = writeNewFile(t, dk, seg.log.path+cleanedSuffix, func(emit func([]byte) error) error {
		return x.patched(t, patches, aborted, func(one []byte) error {
			if err := errors.Join(l.admitTemporary(t, seg.size.Load(), int64(len(one))), seg.extend(one, cfg.IndexIntervalBytes)); err != nil {
				return err
			}
			return emit(one)
		})
	})
	if err != nil {
		return nil, err
	}
	written = append(written, seg.log.path)
	write := func(h *fileHandle, content []byte) error {
		written = append(written, h.path)
		return writeNewFile(t, dk, h.path+cleanedSuffix, func(emit func([]byte) error) error { return emit(content) })
	}
	seg.noteTime(true)
	offsets, _ := seg.offsets.Unwritten(true)
	times, _ := seg.times.Unwritten(true)
	err = errors.Join(write(&seg.offsetsFile, offsets), write(&seg.timesFile, times))
	if err == nil && len(txns) > 0 {
		err = write(&seg.txns.h, txns)
	}
	return written, err
}

// swapUnloaded commits .cleaned files, and completes the swap as recovery would.
func (l *Log) swapUnloaded(t *task.T, paths []string) error {
	dk := l.env.Disk
	list, err := dk.ReadDir(t, l.path)
	if err != nil {
		return err
	}
	for _, in := range logFiles(list) { // a leftover would undo the swap
		if path, ok := strings.CutSuffix(l.path+"/"+in.Name, cleanedSuffix); ok && !slices.Contains(paths, path) {
			err = errors.Join(err, dk.Remove(t, path+cleanedSuffix))
		}
	}
	if err := errors.Join(err, dk.SyncDir(t, l.path)); err != nil {
		return err
	}
	for _, path := range paths {
		if err := dk.Rename(t, path+cleanedSuffix, path+swapSuffix); err != nil {
			return err
		}
	}
	_, err = (&loading{l: l}).clear(t)
	return err
}

// writeNewFile writes and syncs what fill emits. After an error the file is removed.
func writeNewFile(t *task.T, dk disk.Disk, path string, fill func(emit func([]byte) error) error) error {
	f, err := dk.Open(t, path, disk.Create)
	if err != nil {
		return err
	}
	var w rewriter
	var size int64
	err = fill(func(b []byte) error {
		w.at, w.buf = size-int64(len(w.buf)), append(w.buf, b...)
		if size += int64(len(b)); len(w.buf) < replacementChunk {
			return nil
		}
		return w.flush(t, f)
	})
	if err == nil {
		err = errors.Join(w.flush(t, f), f.Truncate(t, size), f.Sync(t))
	}
	if err = errors.Join(err, f.Close(t)); err != nil {
		_ = dk.Remove(t, path)
	}
	return err
}

// truncateUnloaded lowers the recovery point to a hole, and removes everything from there on.
func (l *Log) truncateUnloaded(t *task.T, s *segment, h hole) error {
	l.enter(t)
	defer l.gate.Leave(t)
	if err := l.repairable(); err != nil {
		return err
	}
	d := l.Dir()
	d.mu.Lock()
	d.points[l.Name()] = h.From
	d.mu.Unlock()
	l.mu.Lock()
	l.synced = h.From
	l.mu.Unlock()
	if err := d.CheckpointRecoveryPoints(t); err != nil {
		return err
	}
	if err := l.cutUnloaded(t, s, h); err != nil {
		return l.failed(t, err)
	}
	return nil
}

// cutUnloaded removes the later segments first, so that a crash leaves the hole to be found again.
func (l *Log) cutUnloaded(t *task.T, s *segment, h hole) error {
	segs := *l.segs.Load()
	n := slices.Index(segs, s) + 1
	if n == 0 {
		return nil // a survey came between
	}
	for _, later := range slices.Backward(segs[n:]) {
		if err := l.discard(t, later, false); err != nil {
			return err
		}
	}
	if err := l.env.Disk.SyncDir(t, l.path); err != nil || h.missing {
		return err
	}
	return s.files.with(t, &s.log, func(f disk.File) error { return errors.Join(f.Truncate(t, h.pos), f.Sync(t)) })
}
