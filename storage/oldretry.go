package storage

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"seedlog/clock/task"
	"seedlog/storage/epoch"
	"seedlog/storage/producer"
	"seedlog/storage/record"
	"seedlog/storage/segment"
)

// This file finds the original of a retry that the producer state does not remember. The overview of retries is in storage/producer/doc.go.

const (
	// originalSearchBytes bounds what one such batch makes the log read. Appends wait meanwhile.
	originalSearchBytes = 8 << 20
	// originalStepBytes bounds one step of that search. A step reads forwards, so the batches before the original
	// count against originalSearchBytes too.
	originalStepBytes = 1 << 20
	// The search leaves the place of the batch's timestamp after nearTimeBytes. It leaves the end of a leader epoch after
	// nearEpochEndBytes, and tries epochEndsSearched of them.
	nearTimeBytes, nearEpochEndBytes = 2 << 20, 1 << 20
	epochEndsSearched                = 2
	// unrelatedTimeMs is the default of a producer's delivery.timeout.ms. A stored batch that is so much newer than the
	// retried one shows that the timestamps do not follow the order of the log.
	unrelatedTimeMs = 120_000 //fixed: compares the timestamps of records
)

// mayBeOldRetry reports whether an append that the producer state has refused with the given error may repeat a
// batch that the state does not remember.
func (p *Producers) mayBeOldRetry(a *producer.Append, refusal error) bool {
	if !errors.Is(refusal, producer.ErrOutOfOrder) {
		return errors.Is(refusal, producer.ErrDuplicate)
	}

	// An entry from Kafka's snapshot has only the last batch, so the retry of an earlier batch seems out of order. Only
	// the log can show that it is stored.
	p.mu.Lock()
	defer p.mu.Unlock()
	_, may := p.state.SearchFrom(a)
	return may
}

// findOriginal returns the stored batch that equals the retried one. last is the producer's last batch. The error is
// producer.ErrOutOfOrder if the log has other records under the sequence, or if the search does not reach them.
func (p *Producers) findOriginal(t *task.T, w *writer, h *record.Header, batch []byte, last producer.Batch) (producer.Batch, error) {
	// The search reads the segments, and the original may still be staged in memory.
	if err := w.writeStaged(t); err != nil {
		return producer.Batch{}, err
	}

	s := originalSearch{w: w, segs: *w.segs.Load(), header: h, batch: batch, budget: originalSearchBytes}
	s.highest = last.LastOffset - int64(record.SubSequence(last.LastSeq, h.BaseSequence))
	if err := s.run(t); err != nil && !s.found {
		return producer.Batch{}, err
	}

	if !s.equal {
		return producer.Batch{}, fmt.Errorf("%w: producer %d: sequence %d after %d, and no equal batch was found",
			producer.ErrOutOfOrder, h.ProducerID, h.BaseSequence, last.LastSeq)
	}
	return s.original, nil
}

// originalSearch is the state of one call of findOriginal.
type originalSearch struct {
	w      *writer
	segs   []*segment.Segment
	header *record.Header // of the retried batch
	batch  []byte
	// highest is the original's offset if no other producer has written since. Their batches can only move it further back.
	highest int64
	budget  int64 // bytes
	buf     []byte

	found, equal bool // whether a stored batch has the first sequence, and whether it has the same records
	original     producer.Batch
}

func (s *originalSearch) ended() bool { return s.found || s.budget <= 0 }

// run reads the likely places first, and spends the remaining budget below s.highest. An unreadable place does not
// end the search, because the original may be in another.
func (s *originalSearch) run(t *task.T) error {
	if s.highest < s.segs[0].Base {
		return nil
	}

	// The original is at s.highest only if no other producer has written since. A miss there proves nothing, so the
	// search goes on.
	below, err := s.backwards(t, s.highest, 0, segment.ReplayChunk)
	if s.ended() {
		return err
	}

	timeErr := s.nearTime(t)
	epochErr := s.nearEpochEnds(t)
	if err == nil {
		_, err = s.backwards(t, below, 16, s.budget)
	}
	return cmp.Or(err, timeErr, epochErr)
}

// nearTime reads forwards from where the time index has the batch's timestamp. The original follows soon if the
// producer's clock agrees with those of the other producers or, with LogAppendTime, with the broker's.
func (s *originalSearch) nearTime(t *task.T) error {
	timestamp := max(s.header.BaseTimestamp, s.header.MaxTimestamp)
	stopAt := s.budget - nearTimeBytes
	first, err := s.segmentAtTime(t, timestamp, stopAt)
	if err != nil {
		return err
	}

	near := true
	for _, seg := range s.segs[first:] {
		if !near || s.ended() || s.budget <= stopAt {
			break
		}
		if err := s.w.folder.Load(t, seg); err != nil {
			return err
		}
		from, err := seg.FloorTime(t, timestamp)
		if err != nil || from > s.highest {
			return err
		}
		err = s.read(t, seg, from, func(b *segment.Batch) bool {
			passed := b.LastOffset() >= s.highest || (s.sameProducer(b) && !s.precedesOriginal(b))
			near = !passed && b.MaxTimestamp-unrelatedTimeMs <= timestamp
			return near && s.budget > stopAt
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// segmentAtTime returns the index of the segment in which the log last reached the timestamp. It goes backwards, so
// that an old segment with a timestamp in the future does not mislead it.
func (s *originalSearch) segmentAtTime(t *task.T, timestamp, stopAt int64) (int, error) {
	i := segment.Floor(s.segs, s.highest)
	for ; i > 0 && s.budget > stopAt; i-- {
		previous := s.segs[i-1]
		newest, known := previous.KnownMaxTimestamp()
		if !known {
			if err := s.w.folder.Load(t, previous); err != nil {
				return 0, err
			}
			newest = previous.MaxTimestamp()
			s.budget -= segment.ReplayChunk
		}
		if newest < timestamp {
			break
		}
	}
	return i, nil
}

// nearEpochEnds reads the last batches of earlier leaders. A batch that a failed leader never acknowledged is among
// them, whatever its timestamps are.
func (s *originalSearch) nearEpochEnds(t *task.T) (failure error) {
	epochs := slices.DeleteFunc(s.w.epochs.Entries(), func(e epoch.Entry) bool { return e.Start > s.highest })
	for _, e := range slices.Backward(epochs[max(0, len(epochs)-epochEndsSearched):]) {
		_, err := s.backwards(t, e.Start-1, math.MaxInt32, nearEpochEndBytes)
		failure = cmp.Or(failure, err)
	}
	return failure
}

// backwards searches at and below the offset upTo in growing steps, of which the first goes back by at most step offsets.
// It begins no step after it has spent the given share of the budget, and returns the offset at which to continue.
func (s *originalSearch) backwards(t *task.T, upTo, step, share int64) (below int64, err error) {
	stopAt := max(0, s.budget-share)
	passed := false
	for ; upTo >= s.segs[0].Base && s.budget > stopAt; step = 2*step + 16 {
		if s.found || passed {
			break
		}

		seg := s.segs[segment.Floor(s.segs, upTo)]
		if err := s.w.folder.Load(t, seg); err != nil {
			return upTo, err
		}
		// An offset gap may follow the segment. Growing steps would spend the budget on crossing it.
		step = max(step, upTo-seg.LastIndexed())
		step, err = s.shorten(t, seg, upTo, min(step, upTo-seg.Base))
		if err != nil {
			return upTo, err
		}

		from := upTo - step
		err = s.read(t, seg, from, func(b *segment.Batch) bool {
			from = min(from, b.BaseOffset) // so that the next step does not read this batch again
			passed = passed || s.precedesOriginal(b)
			return b.LastOffset() < upTo
		})
		if err != nil {
			return upTo, err
		}
		upTo = from - 1
	}
	return upTo, nil
}

// shorten halves the number of offsets that the next step goes back in seg, until the offset index shows at most
// originalStepBytes for them.
func (s *originalSearch) shorten(t *task.T, seg *segment.Segment, upTo, step int64) (int64, error) {
	end, err := seg.Floor(t, upTo, &s.buf)
	if err != nil {
		return 0, err
	}
	for ; step > 0; step /= 2 {
		start, err := seg.Floor(t, upTo-step, &s.buf)
		if err != nil || end-start <= task.Knob[int64](t.Runtime(), "original-step-bytes", 256, originalStepBytes) {
			return step, err
		}
	}
	return 0, nil
}

// read looks for the original in seg from an offset on, for as long as goOn accepts the other batches.
func (s *originalSearch) read(t *task.T, seg *segment.Segment, from int64, goOn func(*segment.Batch) bool) error {
	err := s.w.folder.WalkVerified(t, seg, from, &s.buf, func(sc *segment.Scanner, b *segment.Batch) (bool, error) {
		if s.sameProducer(b) && record.SubSequence(s.header.BaseSequence, b.BaseSequence) <= b.LastOffsetDelta {
			return false, s.compare(t, sc, b)
		}
		s.budget -= b.Bytes
		return goOn(b) && !s.ended(), nil
	})
	s.budget -= segment.ReplayChunk // a walk reads a chunk, however small its batches are
	return err
}

func (s *originalSearch) sameProducer(b *segment.Batch) bool {
	hasSequences := b.Magic >= record.MagicV2 && b.BaseSequence >= 0
	return hasSequences && b.ProducerID == s.header.ProducerID && b.ProducerEpoch == s.header.ProducerEpoch
}

// precedesOriginal reports whether b is an earlier batch of the same producer. Sequences wrap around.
func (s *originalSearch) precedesOriginal(b *segment.Batch) bool {
	return s.sameProducer(b) && record.SubSequence(s.header.BaseSequence, b.BaseSequence) < math.MaxInt32/2
}

// compare ends the search with the stored batch that has the first sequence of the retried one.
func (s *originalSearch) compare(t *task.T, sc *segment.Scanner, b *segment.Batch) error {
	stored, err := sc.Bytes(t, b)
	if err != nil {
		return err
	}
	h := s.header
	s.found = true

	// Equal sequences alone do not make a retry, because some clients reuse a sequence for other records. Acknowledging
	// such a batch as a duplicate would lose its records, so the bytes must be equal too.
	sameSequences := b.BaseSequence == h.BaseSequence && b.LastOffsetDelta == h.LastOffsetDelta
	sameEncoding := b.Codec() == h.Codec() && b.BaseTimestamp == h.BaseTimestamp
	s.equal = sameSequences && sameEncoding && bytes.Equal(stored[record.HeaderSize:], s.batch[record.HeaderSize:])
	s.original = producer.Batch{LastSeq: b.LastSequence(), LastOffset: b.LastOffset(), OffsetDelta: b.LastOffsetDelta, Timestamp: b.MaxTimestamp}
	return nil
}
