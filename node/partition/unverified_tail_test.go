package partition

import (
	"testing"

	"seedlog/storage/epoch"
)

func TestALeaderThatChecksItsStartLetsAFollowerKeepItsProducers(t *testing.T) {
	local := Replica{LogEnd: 14, HighWatermark: 12}
	answer := Answer{HighWatermark: 20, LogStart: 14, LeaderEpoch: 4, ChecksStart: true}
	if got := AfterAnswer(local, answer, nil); got.Step != Append {
		t.Errorf("a confirmed log: %v", got)
	}
	local.LogEnd, answer.Diverges = 16, true
	for end, want := range map[int64]Decision{14: {Truncate, 14}, 13: {RestartAt, 14}} {
		answer.DivergeEnd = end
		if got := AfterAnswer(local, answer, cacheOf(t, 16, epoch.Entry{})); got != want {
			t.Errorf("an epoch that ended at %d: got %v, want %v", end, got, want)
		}
	}
}

func TestAnUncommittedTailAtTheLeadersLogStartIsDropped(t *testing.T) {
	answer := Answer{HighWatermark: 20, LogStart: 14, LeaderEpoch: 4}
	for name, c := range map[string]struct {
		local Replica
		want  Decision
	}{
		"from an earlier leader": {Replica{LogEnd: 14, HighWatermark: 12, LastEpoch: 0}, Decision{RestartAt, 14}},
		"from this leader":       {Replica{LogEnd: 14, HighWatermark: 12, LastEpoch: 4}, Decision{Step: Append}},
		"committed":              {Replica{LogEnd: 14, HighWatermark: 14, LastEpoch: 0}, Decision{Step: Append}},
		"confirmed by its epoch": {Replica{LogEnd: 15, HighWatermark: 12, LastEpoch: 0}, Decision{Step: Append}},
	} {
		if got := AfterAnswer(c.local, answer, nil); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
