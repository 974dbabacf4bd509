package storage

import (
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// The overview of retries is in storage/producer/doc.go.

// NoteRefused records that the leader rejected a client's batch with a retriable error. The log accepts any
// first sequence number from an unknown producer, so without this note such a producer's next batch could be
// appended ahead of the rejected one.
func (l *Log) NoteRefused(leaderEpoch int32, batch []byte) {
	h, err := record.ParseHeader(batch)
	if err != nil || !h.HasProducerID() {
		return
	}
	a := producer.FromHeader(&h, producer.None, producer.Client)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.producers.NoteRefused(&a, leaderEpoch)
}

// DeferGap takes a batch whose append has failed with producer.ErrOutOfOrder. It reports whether the leader
// should answer with a retriable error instead of OUT_OF_ORDER_SEQUENCE_NUMBER; see [producer.State.DeferGap].
func (l *Log) DeferGap(leaderEpoch int32, epochStart int64, batch []byte) bool {
	h, err := record.ParseHeader(batch)
	a := producer.FromHeader(&h, producer.None, producer.Client)
	l.mu.Lock()
	defer l.mu.Unlock()
	return err == nil && l.producers.DeferGap(&a, leaderEpoch, epochStart)
}

// SkipsSequences takes a batch whose append has failed with producer.ErrOutOfOrder. It reports whether earlier
// batches that this log lacks could make it fit.
func (l *Log) SkipsSequences(batch []byte) bool {
	h, err := record.ParseHeader(batch)
	a := producer.FromHeader(&h, producer.None, producer.Client)
	l.mu.Lock()
	defer l.mu.Unlock()
	return err == nil && !l.producers.Reuses(&a)
}
