package lineage

import (
	"reflect"
	"slices"
	"testing"
)

func of(spans ...Span) History { return History{Spans: spans} }

func TestOneOfTwoNodesFindsAContradictionInTheOthersSummary(t *testing.T) {
	first, second := Span{1, 0, 10, 0xa}, Span{3, 10, 20, 0xb}
	own := of(first, second, Span{4, 20, 30, 0xc})
	for _, c := range []struct {
		name  string
		other History
		want  bool
	}{
		{"empty", of(), false},
		{"behind", own.Below(15), false},
		{"ahead", of(first, second, Span{4, 20, 35, 0xc}, Span{9, 35, 40, 0xd}), false},
		{"only a snapshot", of(Span{3, 14, 15, 0}), false},
		{"recovered", History{1, []Span{{9, 5, 6, 0}}}, false},
		{"new cluster with the same numbers", of(Span{1, 0, 10, 0xe}), true},
		{"old copy, same epoch and offsets", of(first, second, Span{4, 20, 30, 0xe}), true},
		{"old copy, far ahead", of(first, second, Span{4, 20, 29, 0xc}, Span{5, 29, 90, 0xe}, Span{6, 90, 99, 0xf}), true},
		{"old copy, lower epoch", of(first, Span{2, 10, 11, 0xe}), true},
		{"snapshot of another epoch", of(Span{4, 14, 15, 0}), true},
	} {
		if got := own.Contradicts(c.other.Summary()) || c.other.Contradicts(own.Summary()); got != c.want {
			t.Errorf("%s: contradiction %v, want %v", c.name, got, c.want)
		}
		if _, ok := own.Merge(c.other); ok == c.want {
			t.Errorf("%s: merged %v", c.name, ok)
		}
	}
}

func TestALongHistoryKeepsItsOriginAndItsEnd(t *testing.T) {
	var h History
	for i := range int64(MaxSpans + 5) {
		h, _ = h.Merge(of(Span{int32(i), i, i + 1, 7}))
	}
	back, err := Decode(h.Encode())
	if err != nil || !reflect.DeepEqual(back, h) || len(h.Spans) != MaxSpans || h.Spans[0].From != 0 || h.Last().To != MaxSpans+5 {
		t.Fatalf("%d spans, %v: %v", len(h.Spans), h.Summary(), err)
	}
}

func TestDamagedBytesAreRefused(t *testing.T) {
	b := of(Span{1, 0, 10, 0xa}).Encode()
	bad := [][]byte{of(Span{2, 0, 1, 0}, Span{1, 1, 2, 0}).Encode()}
	for i := range b {
		flipped := slices.Clone(b)
		flipped[i] ^= 1
		bad = append(bad, b[:i], flipped)
	}
	for _, b := range bad {
		if h, err := Decode(b); err == nil {
			t.Errorf("%x is read as %v", b, h)
		}
	}
}
