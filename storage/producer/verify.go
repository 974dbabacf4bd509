package producer

import (
	"cmp"
	"fmt"
	"math"

	"seedlog/storage/record"
)

// Verification is a token that guards the first write of a transaction to a partition (KIP-890). The leader
// creates it, checks with the coordinator that the partition is in the transaction, and passes the token with
// the batch. A marker in between revokes the token, because the coordinator's response may then concern a
// finished transaction. Tokens are compared by identity, so a new token does not revive a revoked one.
type Verification struct {
	epoch     int16
	lowestSeq int32 // the lowest base sequence among the batches that asked for this Verification
	startedMs int64
}

// TxnCheck configures the checks that a leader applies to a transactional batch or a marker.
type TxnCheck struct {
	// V2 is set for version 2 of the transaction protocol (KIP-890), in which each transaction has its own
	// producer epoch.
	V2 bool
	// Verify requires a data batch to continue an open transaction or to have a valid Verification.
	Verify       bool
	Verification *Verification
	// Attempt identifies the request that carried a marker. It is zero if the sender is an operator's tool, Kafka
	// or an earlier Seedlog release.
	Attempt Attempt
}

// Attempt orders the requests in which coordinators send markers. In version 1 of the transaction protocol,
// only this order distinguishes a delayed marker from the marker of the producer's next transaction.
type Attempt struct {
	CoordinatorEpoch int32
	Serial           int64 // above 0, and higher in each request
}

// admitAttempt rejects a delayed marker that arrives after its own retry. Attempts need not be remembered
// across leader epochs: each attempt names the leader epoch in which it was sent, and a leader in a later
// epoch rejects it.
func (s *State) admitAttempt(id int64, a Attempt) error {
	if a.Serial == 0 {
		return nil
	}
	if last := s.markers[id]; cmp.Or(cmp.Compare(a.CoordinatorEpoch, last.CoordinatorEpoch), cmp.Compare(a.Serial, last.Serial)) <= 0 {
		return fmt.Errorf("%w: late marker of producer %d: attempt %v, last seen %v", ErrCoordinatorFenced, id, a, last)
	}
	if s.markers == nil {
		s.markers = map[int64]Attempt{}
	}
	s.markers[id] = a
	return nil
}

// StartVerification returns the Verification to pass along with a producer's batch, or nil if the producer's
// transaction is already open on this partition. It returns ErrEpoch for an outdated epoch.
func (s *State) StartVerification(id int64, epoch int16, firstSeq int32, nowMs int64) (*Verification, error) {
	if open, err := s.inTxn(id, epoch); open || err != nil {
		return nil, err
	}
	v := s.verifying[id]
	if v == nil || v.epoch < epoch {
		v = &Verification{epoch: epoch, lowestSeq: firstSeq, startedMs: nowMs}
		if s.verifying == nil {
			s.verifying = map[int64]*Verification{}
		}
		s.verifying[id] = v
	}
	if v.epoch == epoch {
		v.lowestSeq = min(v.lowestSeq, firstSeq)
	}
	return v, nil
}

func (s *State) inTxn(id int64, epoch int16) (bool, error) {
	e, known := s.Entry(id)
	if known && epoch < e.Epoch {
		return false, fmt.Errorf("%w: producer %d: epoch %d, last seen %d", ErrEpoch, id, epoch, e.Epoch)
	}
	return known && e.Epoch == epoch && e.TxnFirstOffset != None, nil
}

// AdmitTxn checks a transactional batch or a marker on the leader, before Check or CheckMarker.
// An admitted marker revokes the producer's Verification.
func (s *State) AdmitTxn(h *record.Header, c TxnCheck) error {
	open, err := s.inTxn(h.ProducerID, h.ProducerEpoch)
	switch {
	case err != nil:
		return err
	case h.IsControl():
		if err := s.admitAttempt(h.ProducerID, c.Attempt); err != nil {
			return err
		}
		return s.admitMarker(h, c.V2, open)
	case open || !c.Verify:
		return nil
	}
	v := s.verifying[h.ProducerID]
	if v == nil || v != c.Verification {
		return fmt.Errorf("%w: producer %d: the batch is not part of an open transaction", ErrTxnState, h.ProducerID)
	}
	r, ok := s.refusals[h.ProducerID]
	lowestWasRefused := ok && r.epoch == v.epoch && r.lowest == v.lowestSeq
	if lowestWasRefused && !c.V2 {
		return nil // let CheckFirst check the sequence: unlike ErrOutOfOrder, its error does not make librdkafka abort
	}
	// A producer that is unknown to this partition may normally start at any sequence. But a sequence above
	// v.lowestSeq would skip an earlier batch whose verification failed. Under protocol version 2, the first
	// sequence must be 0.
	skipsBatch := h.BaseSequence > v.lowestSeq || (c.V2 && h.BaseSequence > 0)
	if _, known := s.Entry(h.ProducerID); !known && skipsBatch {
		return fmt.Errorf("%w: producer %d: sequence %d is not the first of its transaction", ErrOutOfOrder, h.ProducerID, h.BaseSequence)
	}
	return nil
}

// admitMarker applies KIP-1228. In transaction protocol version 2, a marker carries the bumped epoch that the
// producer's next transaction will use, so a late marker must be kept from ending that transaction. The
// argument "open" is true if the producer has an open transaction in the marker's epoch.
func (s *State) admitMarker(h *record.Header, v2, open bool) error {
	if v2 && open && h.ProducerEpoch < math.MaxInt16 {
		return fmt.Errorf("%w: late marker of producer %d: a transaction of epoch %d is open", ErrEpoch, h.ProducerID, h.ProducerEpoch)
	}
	// Revoke the producer's Verification, so that late batches of the ended transaction are rejected. Under
	// protocol version 2, keep a Verification that already belongs to the next transaction: the late batches are
	// rejected for their older epoch anyway.
	if v := s.verifying[h.ProducerID]; v != nil && !(v2 && v.epoch >= h.ProducerEpoch) {
		delete(s.verifying, h.ProducerID)
	}
	return nil
}

func (s *State) expireVerifications(nowMs, expirationMs int64) {
	for id, v := range s.verifying { //order: each is judged by itself
		if nowMs-v.startedMs >= expirationMs {
			delete(s.verifying, id)
		}
	}
}
