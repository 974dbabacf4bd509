package storage

import (
	"errors"
	"slices"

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
	p, v := loading{l: l}, l.cleanupView()
	if err := p.readEpochs(t); err != nil {
		return err
	}
	p.listSegments(logFiles(list), &v.cfg)
	p.segs = p.segs[max(floorSegment(p.segs, v.LogStart), 0):]
	for i, s := range slices.Backward(p.segs) {
		x := extentOf(p.segs, i)
		x.epochs, x.point = p.epochs, v.SyncedEnd
		s.offsets.loaded, s.times.loaded = true, true
		if s.holes, err = x.findHoles(t, func(b *batch) { s.note(b, v.cfg.IndexIntervalBytes) }); err != nil {
			return errors.Join(err, p.close(t))
		}
		if l.reportHoles(s.holes); len(s.holes) > 0 && !all {
			break
		}
	}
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

// replaceUnloaded replaces the .log of a segment by a patched copy. The indexes are removed first,
// so after a crash recovery rebuilds them for whichever file is there. Under the Gate.
func (l *Log) replaceUnloaded(t *task.T, s *segment, patches []*patch) error {
	x, err := l.extent(s)
	if err != nil {
		return err
	}
	aborted, _ := s.loadTxns(t) // recovery rebuilds a damaged one
	dk, path := l.env.Disk, segmentName(l.path, s.base, logSuffix)
	err = writeNewFile(t, dk, path+cleanedSuffix, func(emit func([]byte) error) error {
		return x.patched(t, patches, aborted, func(one []byte) error {
			if err := l.admit(t, len(one), true); err != nil {
				return err
			}
			return emit(one)
		})
	})
	if err != nil {
		return err
	}
	if err := l.removeSegmentFiles(t, s, offsetsSuffix, timesSuffix); err != nil {
		return err
	}
	if err := dk.Rename(t, path+cleanedSuffix, path); err != nil {
		return err
	}
	_ = s.close(t) // its positions are those of the old file
	if err := dk.SyncDir(t, l.path); err != nil {
		return l.failed(t, err)
	}
	return nil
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

// removeSegmentFiles removes some files of a segment, durably.
func (l *Log) removeSegmentFiles(t *task.T, s *segment, suffixes ...string) error {
	for _, suffix := range suffixes {
		if err := l.env.Disk.Remove(t, segmentName(l.path, s.base, suffix)); err != nil && !errors.Is(err, disk.ErrNotExist) {
			return err
		}
	}
	return l.env.Disk.SyncDir(t, l.path)
}

// truncateUnloaded lowers the recovery point to a hole and cuts its segment there. Reload then
// removes the later segments, as after a torn tail.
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
	if err := s.files.with(t, &s.log, func(f disk.File) error { return errors.Join(f.Truncate(t, h.pos), f.Sync(t)) }); err != nil {
		return l.failed(t, err)
	}
	return nil
}
