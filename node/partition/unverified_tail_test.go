package partition

import "testing"

func TestAnUncommittedTailAtTheLeadersLogStartIsDropped(t *testing.T) {
	answer := Answer{HighWatermark: 20, LogStart: 14, LeaderEpoch: 4}
	for name, c := range map[string]struct {
		mine Replica
		want Decision
	}{
		"from an earlier leader": {Replica{LogEnd: 14, HighWatermark: 12, LastEpoch: 0}, Decision{RestartAt, 14}},
		"from this leader":       {Replica{LogEnd: 14, HighWatermark: 12, LastEpoch: 4}, Decision{Step: Append}},
		"committed":              {Replica{LogEnd: 14, HighWatermark: 14, LastEpoch: 0}, Decision{Step: Append}},
		"confirmed by its epoch": {Replica{LogEnd: 15, HighWatermark: 12, LastEpoch: 0}, Decision{Step: Append}},
	} {
		if got := AfterAnswer(c.mine, answer, nil); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
