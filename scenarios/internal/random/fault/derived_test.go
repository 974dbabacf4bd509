package fault

import (
	"testing"

	"seedlog/checker/store"
)

func TestAnIndexIsSparedOnlyIfTheEpochsWouldNotMissItsSegment(t *testing.T) {
	for _, c := range []struct {
		name               string
		epochStart, second int64
		index              string
		spared             bool
	}{
		{"one offset", 0, 1, "00000000000000000000.index", true},
		{"two offsets", 0, 2, "00000000000000000000.index", false},
		{"epochs rebuilt after a compaction", 6, 7, "00000000000000000000.index", true},
		{"the second segment", 0, 1, "00000000000000000001.index", false},
	} {
		log := &store.Partition{Segments: []store.Segment{{Base: 0}, {Base: c.second}}}
		if got := isLastTrace(log, []store.Epoch{{Start: c.epochStart}}, c.index); got != c.spared {
			t.Errorf("%s: isLastTrace is %t, want %t", c.name, got, c.spared)
		}
	}
}
