package harness

import (
	"testing"

	"seedlog/disk"
)

func TestAVoterThatHasOnlyVotedCountsAsEmpty(t *testing.T) {
	for segment, want := range map[disk.Info]bool{
		{Name: "00000000000000000000.log"}:           false,
		{Name: "00000000000000000000.log", Size: 91}: true,
		{Name: "00000000000000000035.log"}:           true, // after a leader's snapshot
	} {
		if got := hasFetched([]disk.Info{{Name: "quorum-state", Size: 130}, segment}); got != want {
			t.Errorf("%+v: got %t, want %t", segment, got, want)
		}
	}
}
