package storage

import (
	"errors"
	"slices"

	"seedlog/clock/task"
	"seedlog/storage/internal/cleanup"
	"seedlog/storage/record"
)

// StartMove is a planned move of a log start offset, to be passed to [MoveLogStarts].
type StartMove struct {
	Log      *Log
	From, To int64
	// Done says that MoveLogStarts carried it out, and DeletedBytes how much left the log.
	Done         bool
	DeletedBytes int64

	cuts int64
}

// PlanLogStart plans to raise the log start offset, at most to the high watermark. It returns nil
// if that changes nothing.
func (l *Log) PlanLogStart(t *task.T, to int64) *StartMove {
	l.enter(t)
	defer l.gate.Leave(t)
	o := l.Offsets()
	if to = min(to, o.HighWatermark); to <= o.LogStart {
		return nil
	}
	return l.planStart(to)
}

// planStart lets the next checkpoint store a log start offset. Under the Gate.
func (l *Log) planStart(to int64) *StartMove {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.plannedStart = max(l.plannedStart, to)
	return &StartMove{Log: l, From: l.start, To: to, cuts: l.cuts}
}

// MoveLogStarts raises log start offsets and deletes the segments below them. It writes one
// checkpoint per directory, whereas [Log.MoveLogStart] writes one per log. It skips logs that were
// truncated since the move was planned. A disk error takes the directory offline.
func MoveLogStarts(t *task.T, moves []*StartMove) {
	var stored []*Dir
	for _, m := range moves {
		if d := m.Log.Dir(); !slices.Contains(stored, d) {
			if d.CheckpointLogStarts(t) != nil {
				continue
			}
			stored = append(stored, d)
		}
		m.Done = m.apply(t) == nil
	}
}

func (m *StartMove) apply(t *task.T) error {
	l := m.Log
	l.enter(t)
	defer l.gate.Leave(t)
	if err := l.uncut(m.cuts); err != nil {
		return err
	}
	before := *l.segs.Load()
	err := l.applyStart(t, max(m.To, l.LogStartOffset()))
	for _, s := range before[:len(before)-len(*l.segs.Load())] {
		m.DeletedBytes += s.size.Load()
	}
	return err
}

// rollsAt reports whether the active segment is rolled when the log starts at the offset, so that
// it can be deleted: at once if all of it lies below, or later under exact retention.
func (v *cleanupView) rollsAt(start int64) bool {
	return start > v.segs[len(v.segs)-1].base && (start == v.LogEnd || v.exact())
}

func (v *cleanupView) retention() cleanup.Retention {
	if !v.cfg.Delete {
		return cleanup.Retention{Ms: -1, Bytes: -1}
	}
	return cleanup.Retention{Ms: v.cfg.RetentionMs, Bytes: v.cfg.RetentionBytes}
}

func (v *cleanupView) exact() bool { return v.cfg.ExactRetention && v.retention().Ms >= 0 }

// PlanRetention plans to delete what retention.ms and retention.bytes no longer keep, and segments
// below the log start offset. It returns nil if there is nothing to delete; repeating such a check
// reads nothing. After a read error it also returns the move for the segments before the error.
func (l *Log) PlanRetention(t *task.T) (*StartMove, error) {
	for l.Err() == nil {
		if m, err := l.planRetention(t); !errors.Is(err, ErrInterrupted) {
			return m, err
		}
	}
	return nil, nil
}

func (l *Log) planRetention(t *task.T) (*StartMove, error) {
	v := l.cleanupView()
	to, err := l.retainedFrom(t, &v, t.UnixMilli())
	err = l.cleanupError(&v, err)
	if to == v.LogStart && floorSegment(v.segs, to) <= 0 && !v.rollsAt(to) {
		return nil, err
	}
	l.enter(t)
	defer l.gate.Leave(t)
	if l.uncut(v.cuts) != nil || l.moved(v.generation) || l.Config() != v.cfg {
		return nil, ErrInterrupted
	}
	l.reportRetention(to)
	// The active segment is rolled now, or appends would keep it alive. If one was faster, the
	// segment is no longer the one that was judged.
	if !v.rollsAt(to) {
		return l.planStart(to), err
	}
	active, roomy := v.segs[len(v.segs)-1], l.mayRoll(t)
	if end := l.LogEndOffset(); end > v.LogEnd && !v.exact() {
		to = max(v.LogStart, active.base)
	} else if l.active() == active && (roomy || to == end) {
		if err := l.roll(t, end); err != nil {
			return nil, err
		}
	}
	m := l.planStart(to)
	if !roomy && to > m.From {
		// The rolls of all logs may not fit together, so each gives its files back before the next.
		before := l.Size()
		if err := l.moveStart(t, to); err != nil {
			return nil, err
		}
		m.DeletedBytes = before - l.Size()
	}
	return m, err
}

// retainedFrom is the first offset that retention keeps.
func (l *Log) retainedFrom(t *task.T, v *cleanupView, nowMs int64) (int64, error) {
	policy, start, size := v.retention(), v.LogStart, int64(0)
	if policy.Bytes >= 0 {
		for _, s := range v.segs {
			size += s.size.Load()
		}
	}
	for i, s := range v.segs {
		d, err := l.describe(t, v, i, policy.Ms >= 0)
		if err != nil {
			d.NewestMs = nowMs // retention.bytes still applies
		}
		if d.End <= start || policy.Deletes(d, size, v.HighWatermark, nowMs) {
			start, size = max(start, d.End), size-d.Size
			continue
		}
		if err != nil || !v.exact() || start == v.HighWatermark {
			return start, err
		}
		// If the segment's recent records lie below the log start, the next segment decides.
		if start, err = l.firstUnexpired(t, v, s, start, nowMs); err != nil || start < d.End {
			return start, err
		}
		size -= d.Size
	}
	return start, nil
}

// oldestRecord remembers the timestamp of the record that holds exact retention at a log start offset.
type oldestRecord struct {
	start, generation, timestampMs int64
}

// firstUnexpired is the offset after the expired records of s that follow start. It stops at the
// first record that has not expired, and at the high watermark.
func (l *Log) firstUnexpired(t *task.T, v *cleanupView, s *segment, start, nowMs int64) (int64, error) {
	cutoff := nowMs - v.cfg.RetentionMs
	if o := v.oldest; cutoff <= 0 || o.start == start && o.generation == v.generation && o.timestampMs >= cutoff {
		return start, nil
	}
	s.mu.Lock()
	timed := s.maxTs >= 0
	s.mu.Unlock()
	if !timed {
		return start, nil
	}
	indexed, err := s.floorTime(t, cutoff-1)
	if err != nil {
		return start, err
	}
	to, kept := start, noTime()
	err = l.walkVerified(t, s, max(indexed, start), new([]byte), func(sc *scanner, b *batch) (bool, error) {
		// Records without timestamps expire with a later record, or with their segment.
		if b.LastOffset() < start || b.MaxTimestamp == record.NoTimestamp {
			return true, nil
		}
		whole, err := sc.bytes(t, b)
		if err == nil && b.MaxTimestamp >= cutoff {
			kept, err = l.searchRecords(b, whole, start, cutoff)
		}
		if kept.Offset < 0 {
			to = b.NextOffset()
		} else if kept.Offset > b.BaseOffset {
			to = kept.Offset
		}
		return kept.Offset < 0 && to < v.HighWatermark, err
	})
	if err != nil {
		return start, err
	}
	l.mu.Lock()
	l.oldest = oldestRecord{to, v.generation, kept.Timestamp}
	l.mu.Unlock()
	return min(to, v.HighWatermark), nil
}
