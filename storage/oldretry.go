package storage

import (
	"bytes"
	"errors"
	"fmt"

	"seedlog/clock/task"
	"seedlog/storage/internal/segment"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// The producer state does not remember a batch that is older than its producer's last five, or older than the last
// one after a start from Kafka's snapshot. Its sequences do not prove that it is stored, because Sarama can put
// other records under used sequences. So the log acknowledges such a batch only if it finds an equal original.

const (
	// originalSearchBytes bounds what one such batch makes the log read. Appends wait meanwhile.
	originalSearchBytes = 8 << 20
	// originalStepBytes bounds one step of that search. A step reads forwards, so the batches before the original
	// count against originalSearchBytes too.
	originalStepBytes = 1 << 20
)

// mayBeOldRetry reports whether an append that the producer state has refused with the given error may repeat a
// batch that the state does not remember.
func (w *writer) mayBeOldRetry(a *producer.Append, refusal error) bool {
	if !errors.Is(refusal, producer.ErrOutOfOrder) {
		return errors.Is(refusal, producer.ErrDuplicate)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	_, may := w.producers.SearchFrom(a)
	return may
}

// findOriginal returns the stored batch that equals the retried one. last is the producer's last batch. The error is
// producer.ErrOutOfOrder if the log has other records under the sequence, or if the search does not reach them.
func (w *writer) findOriginal(t *task.T, h *record.Header, batch []byte, last producer.Batch) (producer.Batch, error) {
	if err := w.writeStaged(t); err != nil {
		return producer.Batch{}, err
	}
	s := originalSearch{header: h, batch: batch, budget: originalSearchBytes}
	segs := *w.segs.Load()
	// Other producers' batches can only move the original further back, so search backwards in growing steps.
	s.upTo = last.LastOffset - int64(record.SubSequence(last.LastSeq, h.BaseSequence))
	for step := int64(0); s.upTo >= segs[0].Base && !s.ended(); step = 2*step + 16 {
		seg := segs[segment.Floor(segs, s.upTo)]
		if err := w.folder.Load(t, seg); err != nil {
			return producer.Batch{}, err
		}
		var err error
		step, err = s.shorten(t, seg, min(step, s.upTo-seg.Base))
		if err != nil {
			return producer.Batch{}, err
		}
		s.from = s.upTo - step
		err = w.folder.WalkVerified(t, seg, s.from, &s.buf, func(sc *segment.Scanner, b *segment.Batch) (bool, error) { return s.visit(t, sc, b) })
		if err != nil {
			return producer.Batch{}, err
		}
		s.upTo, s.budget = s.from-1, s.budget-segment.ReplayChunk // a step reads a chunk, however small its batches are
	}
	if !s.equal {
		return producer.Batch{}, fmt.Errorf("%w: producer %d: sequence %d after %d, and no equal batch was found", producer.ErrOutOfOrder, h.ProducerID, h.BaseSequence, last.LastSeq)
	}
	return s.original, nil
}

// originalSearch is the state of one call of findOriginal.
type originalSearch struct {
	header     *record.Header // of the retried batch
	batch      []byte
	from, upTo int64 // the first and last offset of the current step
	budget     int64 // bytes
	buf        []byte

	found, equal bool // whether a stored batch has the first sequence, and whether it has the same records
	original     producer.Batch
}

func (s *originalSearch) ended() bool { return s.found || s.budget <= 0 }

// shorten halves the number of offsets that the next step goes back in seg, until the offset index shows at most
// originalStepBytes for them.
func (s *originalSearch) shorten(t *task.T, seg *segment.Segment, step int64) (int64, error) {
	end, err := seg.Floor(t, s.upTo, &s.buf)
	if err != nil {
		return 0, err
	}
	for ; step > 0; step /= 2 {
		start, err := seg.Floor(t, s.upTo-step, &s.buf)
		if err != nil || end-start <= task.Knob[int64](t.Runtime(), "original-step-bytes", 256, originalStepBytes) {
			return step, err
		}
	}
	return 0, nil
}

func (s *originalSearch) visit(t *task.T, sc *segment.Scanner, b *segment.Batch) (more bool, err error) {
	h := s.header
	sameProducer := b.Magic >= record.MagicV2 && b.ProducerID == h.ProducerID && b.ProducerEpoch == h.ProducerEpoch
	s.found = sameProducer && b.BaseSequence >= 0 && record.SubSequence(h.BaseSequence, b.BaseSequence) <= b.LastOffsetDelta
	if !s.found {
		s.from = min(s.from, b.BaseOffset) // so that the next step does not read this batch again
		s.budget -= b.Bytes
		return b.LastOffset() < s.upTo && !s.ended(), nil
	}
	stored, err := sc.Bytes(t, b)
	if err != nil {
		return false, err
	}
	sameSequences := b.BaseSequence == h.BaseSequence && b.LastOffsetDelta == h.LastOffsetDelta
	sameEncoding := b.Codec() == h.Codec() && b.BaseTimestamp == h.BaseTimestamp
	s.equal = sameSequences && sameEncoding && bytes.Equal(stored[record.HeaderSize:], s.batch[record.HeaderSize:])
	s.original = producer.Batch{LastSeq: b.LastSequence(), LastOffset: b.LastOffset(), OffsetDelta: b.LastOffsetDelta, Timestamp: b.MaxTimestamp}
	return false, nil
}

// MayLack reports whether a batch that was rejected as out of order may be one of its producer's last five, which
// this replica has forgotten with a lost snapshot. Another replica may then remember it; see
// [ProducerHistory.Excerpt]. MayLack also returns the high watermark.
func (h ProducerHistory) MayLack(batch []byte) (below int64, may bool) {
	header, err := record.ParseHeader(batch)
	if err != nil {
		return 0, false
	}
	l, a := h.Log, producer.FromHeader(&header, 0, producer.Client)
	l.mu.Lock()
	defer l.mu.Unlock()
	_, abridged := l.producers.SearchFrom(&a)
	e, _ := l.producers.Entry(a.ProducerID)
	return l.hw.offset, abridged && len(e.Batches()) < producer.BatchesKept
}

// Excerpt returns a state with the committed batches that the log remembers of one producer. committed is the
// leader's high watermark, which may be ahead of this replica's.
func (h ProducerHistory) Excerpt(id, committed int64) *producer.State {
	l := h.Log
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Excerpt(id, max(committed, l.hw.offset))
}

// Extend adds the earlier batches of the log's producers from the result of another replica's Excerpt or Export.
func (h ProducerHistory) Extend(other *producer.State) {
	h.Log.mu.Lock()
	defer h.Log.mu.Unlock()
	h.Log.producers.Extend(other)
}
