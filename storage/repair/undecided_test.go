package repair

import (
	"slices"
	"testing"

	"seedlog/clock/task"
	"seedlog/storage/logtest"
	"seedlog/storage/record"
)

// The peer replaces a diverged tail after its first response. The new records have the marker of that response's producer, but also a
// transaction that is still open there.
func TestTheSecondResponseNeedsMarkersToo(t *testing.T) {
	batch := func(producer, offset int64, epoch int32) []byte {
		b := logtest.KeyedBatch(1, func(o *record.Options) {
			o.ProducerID = producer
			o.Transactional = true
		}, "k=v")
		record.Stamp(b, offset, epoch)
		return b
	}
	commit := record.AppendEndTxnBatch(nil, 8, 0, record.EndTxnMarker{Type: record.Commit}, 1)
	record.Stamp(commit, 2, 1)
	rejoined := [][]byte{batch(7, 0, 1), batch(8, 1, 1), commit}
	search := markerSearch{last: map[int64]int64{}, peer: func(_ *task.T, offset int64) PeerData {
		return PeerData{Batches: slices.Concat(rejoined[offset:]...), Lags: true}
	}}

	data, undecided := search.decidedPart(nil, PeerData{Batches: batch(8, 0, 0), Lags: true}, 0, 2)
	if !undecided || len(data.Batches) > 0 {
		t.Errorf("got %d bytes of an open transaction, undecided: %v", len(data.Batches), undecided)
	}
}
