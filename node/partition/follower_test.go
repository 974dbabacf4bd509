package partition

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/storage/epoch"
)

// cache implements EpochCache with an epoch.Cache and the follower's log end offset.
type cache struct {
	epoch.Cache
	end int64
}

func (c cache) EndOffsetForEpoch(e int32) (int32, int64) { return c.EndOffsetFor(e, c.end) }

func cacheOf(t *testing.T, end int64, entries ...epoch.Entry) cache {
	t.Helper()
	c, err := epoch.FromEntries(entries)
	if err != nil {
		t.Fatal(err)
	}
	return cache{c, end}
}

// The follower's log is [0, 10), with epoch 1 from offset 0 and epoch 3 from offset 5.
func TestFollowerStepForEachResponse(t *testing.T) {
	local := Replica{LogStart: 0, LogEnd: 10, HighWatermark: 4}
	epochs := cacheOf(t, 10, epoch.Entry{Epoch: 1, Start: 0}, epoch.Entry{Epoch: 3, Start: 5})
	diverges := func(e int32, end int64) Answer {
		return Answer{HighWatermark: 9, Diverges: true, DivergeEpoch: e, DivergeEnd: end}
	}
	for _, c := range []struct {
		name   string
		answer Answer
		want   string
	}{
		{"data or none", Answer{HighWatermark: 9}, "append"},
		{"the leader's epoch 3 ended earlier", diverges(3, 8), "truncate 8"},
		{"the leader's epoch 1 ended later than mine: mine is what we share", diverges(1, 7), "truncate 5"},
		{"the leader's epoch 1 ended earlier", diverges(1, 4), "truncate 4"},
		{"an epoch between mine (KIP-279)", diverges(2, 6), "truncate 5"},
		{"older than all that is left here", diverges(0, 3), "truncate 0"},
		{"out of range", Answer{Code: kerr.OffsetOutOfRange.Code}, "ask-offsets"},
		{"a newer leadership", Answer{Code: kerr.FencedLeaderEpoch.Code}, "await-metadata"},
		{"a leader that does not know yet", Answer{Code: kerr.UnknownLeaderEpoch.Code}, "retry-later"},
		{"not the leader", Answer{Code: kerr.NotLeaderForPartition.Code}, "retry-later"},
		{"its disk failed", Answer{Code: kerr.KafkaStorageError.Code}, "retry-later"},
	} {
		if got := AfterAnswer(local, c.answer, epochs).String(); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
	// The leader's log starts at 5, so it cannot confirm the records below that.
	for end, want := range map[int64]string{4: "restart-at 5", 5: "restart-at 5", 8: "truncate 8"} { //order: each by itself
		a := diverges(3, end)
		a.LogStart = 5
		if end <= 5 {
			a.DivergeEpoch = 1
		}
		if got := AfterAnswer(local, a, epochs).String(); got != want {
			t.Errorf("an epoch that ended at %d: %s, want %s", end, got, want)
		}
	}
	if got := AfterAnswer(local, diverges(1, 7), cacheOf(t, 10)).String(); got != "truncate 7" {
		t.Errorf("without epochs of its own: %s", got)
	}
}

func TestALogEndOutsideTheLeadersLog(t *testing.T) {
	local := Replica{LogEnd: 10}
	for _, c := range []struct {
		start, end int64
		want       string
	}{{12, 40, "restart-at 12"}, {10, 40, "ask-again"}, {3, 8, "truncate 8"}, {3, 10, "ask-again"}} {
		if got := AfterOffsets(local, c.start, c.end).String(); got != c.want {
			t.Errorf("leader has [%d, %d): %s, want %s", c.start, c.end, got, c.want)
		}
	}
}

func TestBatchesThatDoNotContinueTheLog(t *testing.T) {
	for _, c := range []struct {
		name        string
		start, end  int64
		leaderStart int64
		first, last int64
		want        string
	}{
		{"an empty log that begins in the middle of the batch", 5, 5, 5, 3, 7, "restart-at 3"},
		{"or at its last record", 5, 5, 5, 3, 5, "restart-at 3"},
		{"a batch that lies before it", 5, 5, 5, 3, 4, "retry-later"},
		{"a log with records", 3, 5, 3, 3, 7, "retry-later"},
		{"one whose records the leader has deleted", 0, 5, 5, 3, 7, "restart-at 3"},
		{"one with a record that the leader still has", 0, 5, 4, 3, 7, "retry-later"},
	} {
		if got := AfterOffsetMismatch(Replica{LogStart: c.start, LogEnd: c.end}, c.leaderStart, c.first, c.last).String(); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

func TestAFollowersHighWatermark(t *testing.T) {
	for _, c := range []struct{ own, end, leaderHW, want int64 }{
		{4, 10, 7, 7}, {4, 10, 20, 10}, {4, 10, 2, 4}, {4, 10, -1, 4},
	} {
		local := Replica{LogEnd: c.end, HighWatermark: c.own}
		if got := FollowerHighWatermark(local, c.leaderHW); got != c.want {
			t.Errorf("own %d, end %d, leader's %d: %d, want %d", c.own, c.end, c.leaderHW, got, c.want)
		}
	}
}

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
