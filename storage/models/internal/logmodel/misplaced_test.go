package logmodel

import (
	"slices"
	"strings"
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

func TestABatchPassesForRecordDataOnlyIfTheHeaderBeforeItFitsExactly(t *testing.T) {
	batch := func(offset int64, pairs ...string) []byte {
		b := logtest.KeyedBatch(1, nil, pairs...)
		record.Stamp(b, offset, 0)
		return b
	}
	inner := batch(7, "a=1")
	long := "b=" + strings.Repeat("x", len(inner))
	for name, c := range map[string]struct {
		outer []byte
		next  int64
		want  bool
	}{
		"fits":                {batch(6, long, "c=3"), 8, true},
		"another next offset": {batch(6, long, "c=3"), 9, false},
		"lower offsets":       {batch(5, long, "c=3"), 7, false},
	} {
		pos := len(c.outer) - len(inner)
		content := slices.Concat(c.outer[:pos], inner, batch(c.next, "d=4"))
		if got := looksLikeRecordData(content, placedBatch{Parsed: parseAll(inner)[0], pos: int64(pos)}, c.next+1); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
