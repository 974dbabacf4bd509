package storage

import (
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// NoteRefused records that the leader rejected a client's batch with a retriable error. If the producer is
// unknown to the log, this keeps its later batches from being appended first.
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

// DeferGap is [producer.State.DeferGap] for a batch whose append has failed with producer.ErrOutOfOrder.
func (l *Log) DeferGap(leaderEpoch int32, epochStart int64, batch []byte) bool {
	h, err := record.ParseHeader(batch)
	a := producer.FromHeader(&h, producer.None, producer.Client)
	l.mu.Lock()
	defer l.mu.Unlock()
	return err == nil && l.producers.DeferGap(&a, leaderEpoch, epochStart)
}
