package storage

import (
	"errors"
	"fmt"

	"seedlog/clock/task"
	"seedlog/storage/internal/segment"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// The overview of retries is in storage/producer/doc.go.

// checkProducer checks a batch against the producer state. h must already have the batch's base offset and
// leader epoch. For a duplicate it returns the original batch and true. For askRetry, see
// [producer.State.CheckFirst].
func (w *writer) checkProducer(t *task.T, h *record.Header, one []byte, origin Origin, askRetry bool) (producer.Batch, bool, error) {
	if !h.HasProducerID() {
		return producer.Batch{}, false, nil
	}

	from := producer.Client
	if origin != Client {
		from = producer.Coordinator
	}

	if h.IsControl() {
		m, ok, err := producer.ReadMarker(h, one, from)
		if err != nil || !ok {
			return producer.Batch{}, false, err
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		return producer.Batch{}, false, w.producers.CheckMarker(&m)
	}

	a := producer.FromHeader(h, h.BaseOffset, from)
	dup, isDup, err := w.checkSequence(t, &a, h.LeaderEpoch, askRetry)
	if w.mayBeOldRetry(&a, err) {
		dup, err = w.findOriginal(t, h, one, dup)
		isDup = err == nil
	}

	if errors.Is(err, producer.ErrOutOfOrder) {
		// A full disk probably caused the sequence gap, so report that instead; the client then does not bump its epoch.
		if err := w.admit(t, 1, false); err != nil {
			return dup, false, err
		}
	}
	return dup, isDup, err
}

func (w *writer) checkSequence(t *task.T, a *producer.Append, leaderEpoch int32, askRetry bool) (producer.Batch, bool, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if _, known := w.producers.Entry(a.ProducerID); !known && a.Origin == producer.Client {
		return producer.Batch{}, false, w.producers.CheckFirst(a, leaderEpoch, askRetry)
	}

	dup, isDup, err := w.producers.Check(a)
	gapInCompactedLog := w.cfg.Compact && errors.Is(err, producer.ErrOutOfOrder)
	if askRetry && gapInCompactedLog && w.producers.MayFollowCompacted(a, t.UnixMilli()-w.cfg.ProducerExpirationMs) {
		err = w.producers.CheckFirst(a, leaderEpoch, true)
	}
	return dup, isDup, err
}

// applyProducer updates the producer state for a written or staged batch, whose offsets are already assigned.
func (w *writer) applyProducer(t *task.T, s *segment.Segment, h *record.Header, one []byte) error {
	w.mu.Lock()
	if h.HasProducerID() {
		w.producers.SetClock(t.UnixMilli())
		reporter{w.Log}.producerWrote(h)
	}
	done, ok, err := w.producers.Replay(h, one)
	w.mu.Unlock()
	if err != nil {
		return w.failed(t, fmt.Errorf("producer state at offset %d: %w", h.BaseOffset, err))
	}

	if !ok || !done.Aborted {
		return nil
	}
	if err := w.addAborted(t, s, done); err != nil {
		return w.failed(t, err)
	}
	return nil
}

// addAborted writes an aborted transaction into the segment's transaction index.
func (w *writer) addAborted(t *task.T, s *segment.Segment, done producer.Completed) error {
	list, err := s.LoadTxns(t)
	if err != nil {
		return err
	}
	if len(list) == 0 { // AddTxn may create the .txnindex file, and the directory then needs a sync
		w.mu.Lock()
		w.namesDirty = true
		w.mu.Unlock()
	}
	return s.AddTxn(t, segment.TxnEntry(done))
}

// ProducerCount is how many producers the log remembers.
func (l *Log) ProducerCount() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Len()
}

// HasProducer reports whether the log remembers a producer.
func (l *Log) HasProducer(id int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, known := l.producers.Entry(id)
	return known
}

// Producers describes the producers, ascending by id (DescribeProducers).
func (l *Log) Producers() []producer.Entry { return l.cloneProducers().Entries() }

// cloneProducers returns the producer state for work that reads all of it, and so must not hold the log's lock.
func (l *Log) cloneProducers() *producer.State {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Clone()
}

// OpenProducers is like Producers, but describes only those with an open transaction. Its cost does not depend
// on the others.
func (l *Log) OpenProducers() []producer.Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.OpenEntries()
}

// OngoingTxns are the open transactions, ascending by first offset.
func (l *Log) OngoingTxns() []producer.Txn {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Ongoing()
}

// ExpireProducers forgets producers idle for producer.id.expiration.ms and returns how many.
func (l *Log) ExpireProducers(nowMs int64) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if task.Checked(l.env.RT) {
		return reporter{l}.expireProducers(nowMs)
	}
	return l.producers.Expire(nowMs, l.cfg.ProducerExpirationMs)
}

// ExpireProducersDurably is like ExpireProducers. It also has the background sync store the remaining producers, so
// that a crash brings few of the expired ones back.
func (l *Log) ExpireProducersDurably(t *task.T) {
	if n := l.ExpireProducers(t.UnixMilli()); n > 0 {
		w := l.enter(t)
		defer l.gate.Leave(t)
		if l.Err() == nil {
			w.background.noteExpired(t, n)
		}
	}
}
