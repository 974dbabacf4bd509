package producer

import (
	"errors"
	"testing"

	"seedlog/storage/record"
)

func TestVerificationGuardsTheFirstWrite(t *testing.T) {
	const transactional, control = 0x10, 0x20
	s := NewState(0)
	start := func(epoch int16, seq int32) TxnCheck {
		v, err := s.StartVerification(1, epoch, seq, 0)
		if err != nil {
			t.Fatal(err)
		}
		return TxnCheck{Verify: true, Verification: v}
	}
	admit := func(what string, h record.Header, c TxnCheck, want error) {
		t.Helper()
		h.ProducerID, h.Attributes = 1, h.Attributes|transactional
		if err := s.AdmitTxn(&h, c); !errors.Is(err, want) {
			t.Fatalf("%s: %v, want %v", what, err, want)
		}
	}
	first := start(0, 0)
	admit("behind a batch that is not verified yet", record.Header{BaseSequence: 5}, start(0, 5), ErrOutOfOrder)
	admit("a version 1 marker", record.Header{Attributes: control}, TxnCheck{}, nil)
	second := start(0, 0)
	admit("verified before the marker", record.Header{}, first, ErrTxnState)
	admit("verified after the marker", record.Header{}, second, nil)

	next, marker := start(1, 0), record.Header{Attributes: control, ProducerEpoch: 1}
	admit("a version 2 marker", marker, TxnCheck{V2: true}, nil)
	admit("the next transaction, verified before that marker", record.Header{ProducerEpoch: 1}, next, nil)
	s.Apply(&Append{ProducerID: 1, Epoch: 1, Transactional: true})
	admit("a second batch", record.Header{ProducerEpoch: 1, BaseSequence: 1}, TxnCheck{Verify: true}, nil)
	admit("the same marker again", marker, TxnCheck{V2: true}, ErrEpoch)
	admit("the old epoch", record.Header{}, second, ErrEpoch)
}
