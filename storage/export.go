package storage

import (
	"errors"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/epoch"
	"seedlog/storage/index"
	"seedlog/storage/internal/logview"
	"seedlog/storage/internal/segment"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// Export is the end of a sealed segment, with what a reader needs who has no other part of the log.
type Export struct {
	// End is the base offset of the next segment.
	End int64
	// Batches must be released. They are read later, so the caller compares them with those it was shown.
	Batches *disk.Range
	// Aborted has every aborted transaction that overlaps the offsets.
	Aborted []index.Txn
	// Epochs are those of the whole log.
	Epochs []epoch.Entry
	// Producers is a producer snapshot at End.
	Producers []byte
}

// RollIfExpired rolls the active segment if a batch with the present time would, because of segment.ms.
func (l *Log) RollIfExpired(t *task.T) error {
	w := l.enter(t)
	defer l.gate.Leave(t)
	if err := l.Err(); err != nil {
		return err
	}
	if s, cfg, nowMs := l.active(), l.Config(), t.UnixMilli(); s.Size() == 0 || !w.segmentExpired(s, nowMs, nowMs, &cfg) {
		return nil
	}
	return w.roll(t, l.LogEndOffset())
}

// Export makes durable and verifies the batches from an offset to the end of its segment, and shows
// each to visit. The error is ErrInterrupted unless that segment is sealed, below the last stable
// offset, and stays in the log from that offset on: a later log start takes batches and leader epochs away.
func (l *Log) Export(t *task.T, from int64, visit func(h *record.Header, batch []byte)) (Export, error) {
	v := logView{l}.Snapshot()
	i := max(segment.Floor(v.Segments, from), 0)
	if l.Err() != nil || i+1 >= len(v.Segments) || v.Segments[i+1].Base > v.LastStable {
		return Export{}, ErrInterrupted
	}
	x, err := l.export(t, &v, i, from, visit)
	if _, gone := l.folder.Extent(v.Segments[i]); gone != nil || logview.Uncut(logView{l}, v.Cuts) != nil || l.LogStartOffset() > from {
		if err == nil {
			x.Batches.Release()
		}
		return Export{}, ErrInterrupted
	}
	return x, err
}

func (l *Log) export(t *task.T, v *logview.Snapshot, i int, from int64, visit func(h *record.Header, batch []byte)) (x Export, err error) {
	s := v.Segments[i]
	x.End = v.Segments[i+1].Base
	if err := l.syncUntil(t, func() bool { return !slices.Contains(l.unsealed, s) }); err != nil {
		return x, err
	}
	producers, err := l.producersBetween(t, x.End)
	if err != nil {
		return x, err
	}
	// The export tells how the open transactions ended, so their markers must not be lost.
	if _, open := producers.FirstUndecided(); open {
		if err := l.SyncTo(t, v.HighWatermark); err != nil {
			return x, err
		}
	}
	x.Producers = producers.FullSnapshot()
	if x.Aborted, err = abortedIn(t, v.Segments[i:], from, x.End); err != nil {
		return x, err
	}
	if err := l.folder.Load(t, s); err != nil {
		return x, err
	}
	var bytes int64
	err = l.folder.WalkVerified(t, s, max(from, s.Base), new([]byte), func(sc *segment.Scanner, b *segment.Batch) (bool, error) {
		whole, err := sc.Verified(t, b)
		if bytes += b.Bytes; err == nil {
			visit(&b.Header, whole)
		}
		if err == nil && t.Stopping() {
			err = ErrInterrupted
		}
		return true, err
	})
	if err != nil {
		return x, err
	}
	l.mu.Lock()
	x.Epochs = l.epochs.Entries()
	l.mu.Unlock()
	err = s.WithLog(t, func(f disk.File) error { x.Batches = f.Range(s.Size()-bytes, bytes); return nil })
	return x, err
}

// producersBetween returns the producers at the base offset of a segment.
func (l *Log) producersBetween(t *task.T, base int64) (*producer.State, error) {
	state, err := l.folder.ReadProducers(t, base)
	if !errors.Is(err, disk.ErrNotExist) && !errors.Is(err, producer.ErrSnapshot) {
		return state, err
	}
	return l.folder.ProducersAt(t, base)
}

// abortedIn lists the aborted transactions that overlap [from, end), whose markers are in the segments.
func abortedIn(t *task.T, segs []*segment.Segment, from, end int64) (aborted []index.Txn, err error) {
	for _, s := range segs {
		list, err := s.LoadTxns(t)
		if err != nil {
			return nil, err
		}
		for _, e := range list {
			if e.LastOffset >= from && e.FirstOffset < end {
				aborted = append(aborted, e)
			}
			if e.LastStableOffset >= end {
				return aborted, nil
			}
		}
	}
	return aborted, nil
}
