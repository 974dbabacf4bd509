package producer

import (
	"errors"
	"fmt"
)

// This file decides when a sequence gap gets a retriable error. The overview of retries is in doc.go.

// gaps holds the lowest and the most recent base sequence that were rejected for a gap. It is reset when the
// producer sends an earlier batch.
type gaps struct {
	any          bool
	lowest, last int32
}

// DeferGap reports whether the leader should answer an out-of-order batch with a retriable error instead of
// OUT_OF_ORDER_SEQUENCE_NUMBER. epochStart is the offset at which leaderEpoch began. It never does so for a
// batch that reuses stored sequences, because no retry can make that batch fit.
func (s *State) DeferGap(a *Append, leaderEpoch int32, epochStart int64) bool {
	if e := s.entries.get(a.ProducerID); e != nil {
		_, refused := s.refusals[a.ProducerID]
		last, ok := e.LastBatch()
		appendedInEpoch := ok && last.LastOffset >= epochStart
		// If this leader has stored the producer's last batch and has refused none since, no earlier batch is on its
		// way.
		if s.Reuses(a) || (appendedInEpoch && !refused) {
			return false
		}
	}

	// The missing batch may still follow. After OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka takes a new epoch and sends
	// the unacknowledged batches of all its partitions again, so those that are already stored would be stored twice.
	return s.deferOnce(a, leaderEpoch)
}

// CheckSuccessor checks a batch whose predecessor was just refused on the same connection. It returns ErrUnconfirmed
// if the producer is unknown. If deferGaps is set, it also does so for a batch that leaves a gap, unless that batch is transactional.
//
// Unlike CheckFirst and DeferGap, it never takes the batch for a retry: the client sent it before it knew of the refusal.
func (s *State) CheckSuccessor(a *Append, leaderEpoch int32, deferGaps bool) error {
	_, known := s.Entry(a.ProducerID)
	_, _, err := s.Check(a)
	overtakes := !known && a.FirstSeq > 0
	leavesGap := errors.Is(err, ErrOutOfOrder) && !s.Reuses(a) && !a.Transactional
	if !overtakes && !(deferGaps && leavesGap) {
		return nil
	}

	s.deferOnce(a, leaderEpoch) // if the client now sends this batch alone, it has given the refused one up
	return fmt.Errorf("%w: producer %d: sequence %d follows a refused batch; retry the oldest batch", ErrUnconfirmed, a.ProducerID, a.FirstSeq)
}

// Reuses reports whether a batch begins at a sequence that its producer has already stored.
func (s *State) Reuses(a *Append) bool {
	e := s.entries.get(a.ProducerID)
	if e == nil {
		return false
	}
	last, ok := e.LastBatch()
	return ok && e.Epoch == a.Epoch && !precedes(last.LastSeq, a.FirstSeq)
}

// deferOnce records a refusal of the batch and returns true, unless the batch is the retry of a deferred one
// and no earlier batch has arrived in between.
func (s *State) deferOnce(a *Append, leaderEpoch int32) bool {
	s.NoteRefused(a, leaderEpoch)
	r := s.refusals[a.ProducerID]
	switch {
	case !r.gaps.any:
		r.gaps = gaps{true, a.FirstSeq, a.FirstSeq}
	case a.FirstSeq == r.gaps.lowest || a.FirstSeq == r.gaps.last:
		return false
	}

	r.gaps.last = a.FirstSeq
	s.refusals[a.ProducerID] = r
	return true
}

// forgetRefusals clears the sequence numbers that were noted as refused for a producer, now that one of its
// batches has been appended. The highest refused sequence is kept if it comes after the appended batch. The
// appended batch may be from a delayed request, and the client has yet to retry the batch with that higher
// sequence.
func (s *State) forgetRefusals(a *Append) {
	r, ok := s.refusals[a.ProducerID]
	switch {
	case !ok:
	case r.epoch == a.Epoch && precedes(a.LastSeq, r.highest):
		r.lowest = r.highest
		r.gaps = gaps{}
		s.refusals[a.ProducerID] = r
	default:
		delete(s.refusals, a.ProducerID)
	}
}
