package promise

import (
	"testing"

	"seedlog/scenarios/observers/ledger"
)

func TestAnOperatorsMarkerEndsATransactionOnlyOnceItIsAppended(t *testing.T) {
	key := writeKey{producer: 7, epoch: 3}
	abort := decision{key, false}
	state := transactionState{forced: map[decision]bool{abort: true}, markers: map[decision][]*ledger.Batch{}}
	if state.endedByOperator(key) {
		t.Error("a marker that was only sent ends the transaction")
	}

	state.markers[abort] = []*ledger.Batch{{}}
	if !state.endedByOperator(key) {
		t.Error("an appended marker does not end the transaction")
	}
}
