package storage

import (
	"fmt"

	"seedlog/clock/task"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// A log accepts any first sequence of a producer that it does not know. If space returns between two
// of its requests in flight, the second would overtake the refused first. So the log remembers refusals.

// refusalsMax bounds the producers whose refusals one log remembers.
const refusalsMax = 1024

// refusal is a producer's earliest batch that got ErrFull and has not been appended since.
type refusal struct {
	leaderEpoch, sequence int32
	producerEpoch         int16
}

// admitInOrder is admit for a leader's stamped batches.
func (w *writer) admitInOrder(t *task.T, batches []byte, origin Origin) error {
	err := w.admit(t, len(batches), origin != Client)
	if len(w.refusals) > 0 {
		h, _ := record.ParseHeader(batches)
		r, ok := w.refusals[h.ProducerID]
		if ok && r.leaderEpoch == h.LeaderEpoch && r.producerEpoch == h.ProducerEpoch && r.sequence < h.BaseSequence {
			if err != nil {
				return err
			}
			return fmt.Errorf("%w: producer %d: sequence %d before the refused %d", producer.ErrOutOfOrder, h.ProducerID, h.BaseSequence, r.sequence)
		}
		delete(w.refusals, h.ProducerID)
	}
	if err != nil {
		w.noteRefusal(batches)
	}
	return err
}

// noteRefusal remembers that the batches got ErrFull.
func (w *writer) noteRefusal(batches []byte) {
	h, _ := record.ParseHeader(batches)
	if !h.HasProducerID() || h.BaseSequence < 0 {
		return
	}
	if w.refusals == nil || len(w.refusals) >= refusalsMax {
		w.refusals = map[int64]refusal{}
	}
	w.refusals[h.ProducerID] = refusal{h.LeaderEpoch, h.BaseSequence, h.ProducerEpoch}
}
