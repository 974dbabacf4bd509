package storage

import (
	"bytes"
	"errors"

	"seedlog/clock/task"
	"seedlog/storage/internal/segment"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// A batch that is older than its producer's last five is acknowledged by its sequences alone. Sarama can put
// other records under used sequences, and that would lose them. So the log looks for the original.

const (
	// originalSearchBytes bounds what one such batch makes the log read. Appends wait meanwhile.
	originalSearchBytes = 8 << 20
	originalReadBytes   = 64 << 10
)

// storesOtherRecords reports whether the log has other records under the first sequence of the retried batch.
// last is the producer's last batch. The result is false if the original is not found. An error means that
// the log could not be read.
func (l *Log) storesOtherRecords(t *task.T, h *record.Header, batch []byte, last producer.Batch) (bool, error) {
	// Other producers' batches can only move the original further back, so search backwards in growing steps.
	upTo := last.LastOffset - int64(record.SubSequence(last.LastSeq, h.BaseSequence))
	start, budget := l.LogStartOffset(), originalSearchBytes
	var buf []byte
	for step := int64(0); upTo >= start; step = 4*step + 16 {
		from := max(upTo-step, start)
		for at := from; at <= upTo; {
			var err error
			buf, err = l.ReadInto(t, at, originalReadBytes, ToLogEnd, true, buf[:0])
			if errors.Is(err, ErrNotLocal) || errors.Is(err, ErrOffsetOutOfRange) || err == nil && budget <= 0 {
				return false, nil
			} else if err != nil {
				return false, err
			}
			budget -= len(buf)
			read := at
			for rest := buf; len(rest) > 0; {
				b, stored, err := segment.CutBatch(rest)
				if err != nil {
					break
				}
				if b.ProducerID == h.ProducerID && b.ProducerEpoch == h.ProducerEpoch && b.BaseSequence >= 0 &&
					record.SubSequence(h.BaseSequence, b.BaseSequence) <= b.LastOffsetDelta {
					return differs(&b.Header, stored, h, batch), nil
				}
				at, rest = b.NextOffset(), rest[len(stored):]
			}
			if at <= read {
				return false, nil
			}
		}
		upTo = from - 1
	}
	return false, nil
}

// differs reports whether a retried batch cannot be a copy of the stored one.
func differs(s *record.Header, stored []byte, r *record.Header, retried []byte) bool {
	compacted := s.Count <= s.LastOffsetDelta || s.Attributes.HasDeleteHorizon()
	switch {
	case s.BaseSequence != r.BaseSequence || s.LastOffsetDelta != r.LastOffsetDelta:
		return true
	case compacted || s.Codec() != r.Codec():
		return false
	}
	return !bytes.Equal(stored[record.HeaderSize:], retried[record.HeaderSize:])
}
