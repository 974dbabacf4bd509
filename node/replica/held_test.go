package replica

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"seedlog/clock"
)

// A stop would skip the followers 2 and 3, but the answer to a notice has named only 3.
func TestAStopSkipsNoFollowerThatAnAnnouncedElectionMayChoose(t *testing.T) {
	a := announcement{until: 10, behind: []int32{3}}
	for now, want := range map[clock.Instant][]int32{9: {3}, 10: {2, 3}} { //order: each by itself
		if diff := cmp.Diff(want, a.passedOver([]int32{2, 3}, now)); diff != "" {
			t.Errorf("at %d: %s", now, diff)
		}
	}
}
