package producer

import (
	"errors"
	"reflect"
	"testing"
)

func TestEncodingKeepsRecentBatchesAndUnstableTransactions(t *testing.T) {
	s := NewState(0)
	for i := range int64(14) {
		sequence := int32(i / 2)
		s.Apply(&Append{ProducerID: i % 2, FirstSeq: sequence, LastSeq: sequence, FirstOffset: i, LastOffset: i, MaxTimestamp: 1000 + i, Transactional: true})
	}
	s.ApplyMarker(&Marker{ProducerID: 0, CoordinatorEpoch: 3, Offset: 14, Timestamp: 2000, Abort: true})
	b := s.Encode(15)
	for e := range s.entries.all() {
		e.span = 0 // for this state Encode uses the older snapshot format, which omits span, so Decode returns 0
	}
	if got, err := Decode(b); err != nil || !reflect.DeepEqual(got, s) {
		t.Errorf("decoded %+v, %v; want %+v", got, err, s)
	}
	for n := range len(b) {
		if _, err := Decode(b[:n]); !errors.Is(err, ErrSnapshot) {
			t.Errorf("the first %d of %d bytes: %v", n, len(b), err)
		}
	}
}
