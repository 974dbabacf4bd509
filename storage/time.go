package storage

import (
	"fmt"

	"seedlog/clock/task"
	"seedlog/storage/internal/read"
	"seedlog/storage/internal/segment"
)

// OffsetForTime finds the first record with a timestamp at or above ts: by the time index
// and the offset index to a batch, and in the batch by looking at its records. Nothing found
// is offset -1.
func (l *Log) OffsetForTime(t *task.T, ts int64) (TimeOffset, error) {
	return l.lookupTime(t, func(segs []*segment.Segment, start int64) (read.TimeOffset, error) {
		return read.FirstAtTime(t, &l.folder, segs, start, ts)
	})
}

// MaxTimestamp finds the first record with the largest timestamp, offset -1 if none has one.
func (l *Log) MaxTimestamp(t *task.T) (TimeOffset, error) {
	return l.lookupTime(t, func(segs []*segment.Segment, start int64) (read.TimeOffset, error) {
		return read.Newest(t, &l.folder, segs, start)
	})
}

// lookupTime runs a search, again if a truncation came between.
func (l *Log) lookupTime(t *task.T, search func(segs []*segment.Segment, start int64) (read.TimeOffset, error)) (TimeOffset, error) {
	if err := l.readable(); err != nil {
		return TimeOffset(read.NoTime()), err
	}
	for {
		l.mu.Lock()
		generation, start := l.truncations, l.start
		segs := *l.segs.Load()
		l.mu.Unlock()
		found, err := search(segs, start)
		if l.moved(generation) {
			continue
		}
		if err != nil {
			return TimeOffset(read.NoTime()), fmt.Errorf("%s: look-up by time: %w", l.Name(), err)
		}
		if found.Offset >= 0 && found.LeaderEpoch < 0 {
			found.LeaderEpoch = l.EpochAt(found.Offset)
		}
		return TimeOffset(found), nil
	}
}
