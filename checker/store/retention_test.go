package store

import (
	"testing"

	"seedlog/checker/logfile"
)

// After its last retention check, a follower deletes its first segment because the leader's log start has
// moved. The second segment had already expired at that check. Retention deletes only from the front, so
// keeping the second segment was wrong only if the first had expired too.
func TestAnOldSegmentIsDueOnlyWithThoseBeforeIt(t *testing.T) {
	segment := func(offset, ms int64) Segment {
		return Segment{Base: offset, Batches: []logfile.Batch{{Base: offset, Last: offset, MaxTs: ms}}}
	}
	for firstMs, ok := range map[int64]bool{950: true, 100: false} {
		idle := &Partition{Segments: []Segment{segment(0, firstMs), segment(1, 100)}}
		final := &Partition{Segments: idle.Segments[1:]}
		if v := final.CheckRetainedSince(idle, Policy{Delete: true, RetentionMs: 100, RetentionBytes: -1}, 1000); v.OK() != ok {
			t.Errorf("the first segment is from %d: violations %v", firstMs, v.Violations)
		}
	}
}

func TestAnOffsetGapIsDueOnlyWithTheRecordsAfterIt(t *testing.T) {
	gap := Segment{Batches: []logfile.Batch{{Last: 99, MaxTs: -1}}}
	records := func(ms int64) Segment {
		return Segment{Base: 100, Batches: []logfile.Batch{{Base: 100, Last: 100, Count: 1, MaxTs: ms}}}
	}
	for i, c := range []struct {
		segments []Segment
		ok       bool
	}{
		{[]Segment{gap}, true},
		{[]Segment{gap, records(950)}, true},
		{[]Segment{gap, records(100)}, false},
		{[]Segment{records(-1)}, false},
	} {
		if v := (&Partition{Segments: c.segments}).CheckRetained(Policy{Delete: true, RetentionMs: 100, RetentionBytes: -1}, 1000); v.OK() != c.ok {
			t.Errorf("case %d: violations %v", i, v.Violations)
		}
	}
}
