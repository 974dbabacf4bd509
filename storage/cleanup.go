package storage

import (
	"errors"

	"seedlog/clock/task"
	"seedlog/storage/internal/cleanup"
	"seedlog/storage/record"
)

// cleanupState is what retention and compaction remember of a log. Guarded by its mu.
type cleanupState struct {
	// cuts counts the changes that invalidate their work in progress: see invalidateCleanup.
	cuts int64
	// cleanerOffset is the offset below which no key occurs twice.
	cleanerOffset int64
	// horizonMs is when the next tombstone or marker can be removed, or 0 if none is known.
	horizonMs int64
	// plannedStart is the highest log start offset of a StartMove. It may be checkpointed already.
	plannedStart int64
	oldest       oldestRecord
	snapshotList *snapshotList // nil until the folder is listed
}

// invalidateCleanup must be called before the log's content changes from an offset on, other than by
// appends and cleanup. It interrupts compactions and start moves, and takes back what they
// checkpointed. Under the Gate.
func (l *Log) invalidateCleanup(t *task.T, from int64) error {
	l.mu.Lock()
	cleaned, planned := l.cleanerOffset > from, l.plannedStart > l.start
	l.cuts++
	l.cleanerOffset, l.plannedStart = min(l.cleanerOffset, from), 0
	l.mu.Unlock()
	var err error
	if cleaned {
		err = l.Dir().CheckpointCleanerOffsets(t)
	}
	if planned {
		err = errors.Join(err, l.Dir().CheckpointLogStarts(t))
	}
	if err != nil {
		return l.failed(t, err)
	}
	return nil
}

// checkCleanerOffsets resets the cleaner offsets that reach into the active segment of a loaded
// log, before new records there can pass for compacted.
func (d *Dir) checkCleanerOffsets(t *task.T, logs []*Log) error {
	reset := false
	for _, l := range logs {
		l.mu.Lock()
		if l.err == nil && l.cleanerOffset > l.leo.base {
			l.cleanerOffset, reset = 0, true
		}
		l.mu.Unlock()
	}
	if !reset {
		return nil
	}
	return d.CheckpointCleanerOffsets(t)
}

// cleanupView is a log at one instant.
type cleanupView struct {
	Offsets
	cleanupState
	cfg        Config
	segs       []*segment
	generation int64
}

func (l *Log) cleanupView() cleanupView {
	l.mu.Lock()
	defer l.mu.Unlock()
	return cleanupView{l.offsets(), l.cleanupState, l.cfg, *l.segs.Load(), l.truncations}
}

// describe describes segment i of the view. Only with timed does it set NewestMs, which reads
// the segment's indexes the first time.
func (l *Log) describe(t *task.T, v *cleanupView, i int, timed bool) (d cleanup.Segment, err error) {
	s := v.segs[i]
	d = cleanup.Segment{Base: s.base, End: v.LogEnd, Size: s.size.Load()}
	if i+1 < len(v.segs) {
		d.End = v.segs[i+1].base
	}
	if !timed || d.Size == 0 {
		return d, nil
	}
	if err := l.loadSegment(t, s); err != nil {
		return d, err
	}
	s.mu.Lock()
	d.NewestMs = s.maxTs
	s.mu.Unlock()
	if d.NewestMs >= 0 {
		return d, nil
	}
	in, err := l.env.Disk.Stat(t, segmentName(l.Path(), s.base, logSuffix))
	d.NewestMs = in.ModMillis
	return d, err
}

// firstTimestamp is the largest timestamp of the segment's first batch, or -1.
func (s *segment) firstTimestamp(t *task.T) (int64, error) {
	s.mu.Lock()
	ts := s.firstTs
	s.mu.Unlock()
	if ts != 0 {
		return ts, nil
	}
	ts = record.NoTimestamp
	err := s.walk(t, 0, s.size.Load(), record.HeaderSize, func(_ *scanner, b *batch) (bool, error) {
		ts = b.MaxTimestamp
		s.mu.Lock()
		s.firstTs = ts
		s.mu.Unlock()
		return false, nil
	})
	return ts, err
}

// cleanupError returns ErrInterrupted for an error that a change of the log since the view explains.
func (l *Log) cleanupError(v *cleanupView, err error) error {
	if err != nil && (l.uncut(v.cuts) != nil || l.moved(v.generation)) {
		return ErrInterrupted
	}
	return err
}
