package store

import (
	"testing"

	"seedlog/checker/logfile"
)

// The leader's log start removes a follower's first segment after the follower's last check.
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
