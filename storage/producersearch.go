package storage

import (
	"errors"
	"fmt"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/internal/folder"
	"seedlog/storage/internal/segment"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// searchBatch searches the log for a batch that a producer is retrying. The producer state may lack that batch
// if it was loaded from a snapshot that Kafka or an earlier release wrote. searchBatch reads batch headers one
// segment at a time, newest first, and adds the batches that it finds to the state of every producer.
func (w *writer) searchBatch(t *task.T, a *producer.Append) error {
	w.mu.Lock()
	from, missing := w.producers.SearchFrom(a)
	w.mu.Unlock()
	segs, start, compacted := *w.segs.Load(), w.LogStartOffset(), false
	for i := max(segment.Floor(segs, from), 0); missing && i >= 0; i-- {
		earlier, before, err := w.replaySegment(t, segs, i, a)
		if errors.Is(err, segment.ErrBadBatch) || errors.Is(err, ErrCorrupt) {
			return fmt.Errorf("%w: %s: looking for a batch of producer %d: %w", ErrCorrupt, w.Name(), a.ProducerID, err)
		} else if err != nil {
			return w.failed(t, err)
		}
		compacted = compacted || earlier.SkippedOffsets()
		w.mu.Lock()
		w.producers.Extend(earlier)
		if _, missing = w.producers.SearchFrom(a); missing && (i == 0 || before == noBatches) {
			if deleted := before == someBatches && start >= segs[0].Base; deleted || compacted {
				w.producers.AssumeDeleted(a.ProducerID)
			} else if before != noBatches && segs[0].Base > 0 {
				w.mu.Unlock()
				return nil // another replica may know the batch; see ProducerHistory.MayLack
			}
			w.producers.EndSearch(a.ProducerID)
			missing = false
		}
		w.mu.Unlock()
	}
	return nil
}

// MayLack reports whether a batch that was rejected as out of order may be the retry of one below the first
// segment, for example in tiered storage. If so, it also returns that segment's base offset.
func (h ProducerHistory) MayLack(batch []byte) (below int64, may bool) {
	header, err := record.ParseHeader(batch)
	if err != nil {
		return 0, false
	}
	l, a := h.Log, producer.FromHeader(&header, 0, producer.Client)
	l.mu.Lock()
	defer l.mu.Unlock()
	if segs := *l.segs.Load(); len(segs) > 0 {
		_, may = l.producers.SearchFrom(&a)
		below = segs[0].Base
	}
	return below, may
}

// Extend adds the earlier batches of the log's producers from the result of another replica's Export.
func (h ProducerHistory) Extend(other *producer.State) {
	h.Log.mu.Lock()
	defer h.Log.mu.Unlock()
	h.Log.producers.Extend(other)
}

// earlierBatches is what the snapshot at a segment's base offset says about a producer's batches before it.
type earlierBatches int8

const (
	noSnapshot earlierBatches = iota
	noBatches
	someBatches
)

// replaySegment returns the producer state at the end of segment i. It also reports whether earlier segments
// have batches with a.ProducerID and a.Epoch.
func (w *writer) replaySegment(t *task.T, segs []*segment.Segment, i int, a *producer.Append) (state *producer.State, before earlierBatches, err error) {
	base, end := segs[i].Base, w.LogEndOffset()
	if i+1 < len(segs) {
		end = segs[i+1].Base
	}
	switch state, err = w.folder.ReadProducers(t, base); {
	case err == nil:
		before = noBatches
		if e, known := state.Entry(a.ProducerID); known && e.Epoch == a.Epoch && len(e.Batches()) > 0 {
			before = someBatches
		}
	case errors.Is(err, disk.ErrNotExist), errors.Is(err, producer.ErrSnapshot):
		state = producer.NewState(base)
	default:
		return nil, before, err
	}
	if err := w.folder.Load(t, segs[i]); err != nil {
		return nil, before, err
	}
	return state, before, folder.ReplayProducers(t, segs[:i+1], state, base, end, nil)
}
