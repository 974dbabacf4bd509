package folder

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"seedlog/clock/task"
	"seedlog/storage/internal/segment"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// A producer snapshot does not say which batches it was built from. One that was put back from before a truncation
// has a valid name and CRC, but lists batches that the log lacks. Their retries would be acknowledged as duplicates.
// So a snapshot is compared with the log before it is used. A truncation removes the newest batches, so those are
// the ones to compare.

// comparedBatches bounds the look-ups for one snapshot.
const comparedBatches = 8

// listedBatch is a batch that a snapshot remembers.
type listedBatch struct {
	producer.Batch
	producerID int64
}

// snapshotClaims is what a snapshot says about the batches below its offset.
type snapshotClaims struct {
	state  *producer.State
	newest []listedBatch // at most comparedBatches, the newest first
	// sinceMs is the time from which a producer that has written cannot have expired.
	sinceMs int64
}

func claimsOf(state *producer.State, sinceMs int64) snapshotClaims {
	var all []listedBatch
	for _, e := range state.Entries() {
		for _, b := range e.Batches() {
			all = append(all, listedBatch{b, e.ProducerID})
		}
	}
	slices.SortStableFunc(all, func(a, b listedBatch) int { return cmp.Compare(b.LastOffset, a.LastOffset) })
	return snapshotClaims{state, all[:min(len(all), comparedBatches)], sinceMs}
}

// contradictedBy reports whether the snapshot cannot stem from a log that has the batch b, which begins below the
// snapshot's offset.
func (c *snapshotClaims) contradictedBy(b *record.Header) bool {
	if b.Magic < record.MagicV2 || b.Count == 0 {
		return false // compaction or a repair may have put an empty batch in the place of any other
	}
	if b.NextOffset() > c.state.End() {
		return true
	}
	for _, l := range c.newest {
		same := l.producerID == b.ProducerID && l.LastOffset == b.LastOffset() &&
			(l.LastSeq < 0 || b.BaseSequence < 0 || l.LastSeq == record.AddSequence(b.BaseSequence, b.LastOffsetDelta))
		if !same && b.BaseOffset <= l.LastOffset && l.LastOffset <= b.LastOffset() {
			return true
		}
	}
	if !b.HasProducerID() || b.IsControl() || b.BaseSequence < 0 {
		return false
	}
	e, known := c.state.Entry(b.ProducerID)
	if !known {
		return b.MaxTimestamp > c.sinceMs
	}
	last, _ := e.LastBatch()
	return e.Epoch == b.ProducerEpoch && last.LastSeq >= 0 && last.LastOffset < b.LastOffset()
}

// CheckedProducers is like ReadProducers, but also returns producer.ErrSnapshot if the batches in segs contradict
// the snapshot. Damaged batches contradict nothing.
func (f *Folder) CheckedProducers(t *task.T, segs []*segment.Segment, offset int64) (*producer.State, error) {
	if f.Epochs.neverChanged() {
		return f.ReadProducers(t, offset)
	}
	return f.comparedProducers(t, segs, offset)
}

// comparedProducers is CheckedProducers for a caller that does not hold the log's Gate.
func (f *Folder) comparedProducers(t *task.T, segs []*segment.Segment, offset int64) (*producer.State, error) {
	state, err := f.ReadProducers(t, offset)
	if err != nil {
		return nil, err
	}
	claims := claimsOf(state, t.UnixMilli()-f.owner.Settings().ProducerExpirationMs)
	lookUp, compared := []int64{offset - 1}, offset
	for _, b := range claims.newest {
		lookUp = append(lookUp, b.LastOffset)
	}
	for _, at := range lookUp {
		if at >= compared || segment.Floor(segs, at) < 0 {
			continue
		}
		if compared, err = f.compareAt(t, segs, at, &claims); errors.Is(err, producer.ErrSnapshot) || err != nil && !segment.IsDamage(err) {
			return nil, err
		}
	}
	return state, nil
}

// compareAt compares the claims with the batches from the index entry before offset up to offset. It returns the
// first offset that it has covered.
func (f *Folder) compareAt(t *task.T, segs []*segment.Segment, offset int64, claims *snapshotClaims) (from int64, err error) {
	x := segment.ExtentOf(segs, segment.Floor(segs, offset))
	s, from, contradicted := x.Segment, offset, false
	if _, err := s.Load(t, f.owner.Settings().IndexIntervalBytes); err != nil {
		return from, err
	}
	var buf []byte
	pos, err := s.Floor(t, offset, &buf)
	if err != nil {
		return from, err
	}
	compare := func(_ *segment.Scanner, b *segment.Batch) (bool, error) {
		if b.BaseOffset <= offset {
			from, contradicted = min(from, b.BaseOffset), contradicted || claims.contradictedBy(&b.Header)
		}
		return b.LastOffset() < offset, nil
	}
	if err := s.Walk(t, pos, x.Size, segment.LookupChunk, compare); err != nil || !contradicted {
		return from, err
	}
	// Only headers have been read so far. Verify the batches, and the offset of the next one, before believing them.
	err = x.Walk(t, from, &buf, func(_ *segment.Scanner, b *segment.Batch) (bool, error) { return b.BaseOffset <= offset, nil })
	if err != nil {
		return from, err
	}
	return from, fmt.Errorf("%w: the batches at offsets %d to %d contradict it", producer.ErrSnapshot, from, offset)
}
