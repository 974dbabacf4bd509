package segment

import (
	"seedlog/clock/task"
	"seedlog/storage/index"
	"seedlog/storage/record"
)

// Truncate shortens the segment to size bytes, which must be a batch boundary, and makes it the active
// segment. The caller holds the log's Gate.
func (s *Segment) Truncate(t *task.T, size int64, intervalBytes int32) error {
	if s.file == nil {
		f, err := s.files.Activate(t, &s.log)
		if err != nil {
			return err
		}
		s.file = f
	}
	if err := s.file.Truncate(t, size); err != nil {
		return err
	}
	if err := s.truncateTxns(t, size); err != nil {
		return err
	}
	return s.reindex(t, intervalBytes)
}

// reindex rebuilds the indexes of a segment from its batches, for appending.
func (s *Segment) reindex(t *task.T, intervalBytes int32) error {
	s.mu.Lock()
	s.integrity = integrity{} // forget any damage: the caller has verified the batches that remain
	s.offsets.Table.Init(index.OffsetEntrySize)
	s.times.Table.Init(index.TimeEntrySize)
	s.offsets.loaded, s.times.loaded, s.maxKnown = true, true, true
	s.maxTs, s.maxTsOffset, s.firstTs = record.NoTimestamp, 0, 0
	s.mu.Unlock()
	s.rollTs, s.lastIndexTs, s.sinceIndex = record.NoTimestamp, record.NoTimestamp, 0
	if s.Size() == 0 {
		s.createdMs = t.UnixMilli()
	}
	err := s.Walk(t, 0, s.Size(), ReplayChunk, func(_ *Scanner, b *Batch) (bool, error) {
		s.Note(b, intervalBytes)
		return true, nil
	})
	if err != nil {
		return err
	}
	if err := s.Activate(t, false); err != nil {
		return err
	}
	return s.WriteIndexes(t, true)
}

// truncateTxns removes the transaction index entries whose abort marker lies beyond the segment's new size.
func (s *Segment) truncateTxns(t *task.T, size int64) error {
	list, err := s.LoadTxns(t)
	if err != nil || len(list) == 0 {
		return err
	}
	end := s.Base
	err = s.Walk(t, 0, size, ReplayChunk, func(_ *Scanner, b *Batch) (bool, error) {
		end = b.NextOffset()
		return true, nil
	})
	if err != nil {
		return err
	}
	n := len(list)
	for n > 0 && list[n-1].LastOffset >= end {
		n--
	}
	if n == len(list) {
		return nil
	}
	return s.txns.reset(t, s.files, &s.mu, n)
}
