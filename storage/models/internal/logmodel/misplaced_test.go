package logmodel

import (
	"slices"
	"testing"

	"seedlog/storage/internal/logtest"
	"seedlog/storage/record"
)

func TestEqualBatchesPassForARepeatOnlyIfDifferentOffsetsFollowThem(t *testing.T) {
	batch := func(pair string, offset int64) []byte {
		b := logtest.KeyedBatch(1, nil, pair)
		record.Stamp(b, offset, 0)
		return b
	}
	for last, want := range map[int64]bool{7: true, 6: false} {
		file := slices.Concat(batch("a=1", 5), batch("a=1", 6), batch("b=2", last))
		if got := looksRepeated([][]byte{file}, batch("a=1", 5)); got != want {
			t.Errorf("offsets 5, 6 and %d: got %t, want %t", last, got, want)
		}
	}
}
