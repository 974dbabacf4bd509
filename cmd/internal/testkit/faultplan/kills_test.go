package faultplan

import (
	"strings"
	"testing"
	"time"

	"seedlog/cmd/internal/testkit/moment"
)

// killedAt plays a step every millisecond, and returns the index of the one at which the kill comes, or -1. The
// steps are f for a fetch, c for a commit, i for a write to the input and o for a write to the output.
func killedAt(k *Kills, steps string) int {
	defer k.Exited(1, time.Time{})
	kinds := map[rune]moment.Event{
		'f': {Owner: 1, Step: moment.Fetched, Topic: "in"}, 'c': {Owner: 1, Step: moment.Committed, Topic: "in"},
		'i': {Owner: 1, Step: moment.Stored, Topic: "in"}, 'o': {Owner: 1, Step: moment.Stored, Topic: "out"},
	}
	for i, letter := range steps {
		now := time.Unix(1, 0).Add(time.Duration(i) * time.Millisecond)
		if k.Step(kinds[letter], now).Action == SendKill || k.Tick(Facts{}, now).Action == SendKill {
			return i
		}
	}
	return -1
}

func planFor(seed int, exactlyOnce bool) *Kills {
	cfg := pipeline(seed)
	if exactlyOnce {
		cfg.ExactOutputs = cfg.Outputs
	}
	return NewKills(cfg, 3)
}

func TestTheFirstKillSeparatesTheCommitFromTheOutput(t *testing.T) {
	for _, c := range []struct {
		program, steps string
		exactlyOnce    bool
		want           int
	}{
		{"commits first", "ifco", false, 2},
		{"commits first", "ifco", true, 2},
		{"commits last", "ifoc", true, 2},
		{"commits in the background", "ifooco", false, 4},
		{"commits its position before it has records", "coifco", true, 4},
		{"is still starting", strings.Repeat("i", 60_000), true, -1},
	} {
		for seed := range 20 {
			if got := killedAt(planFor(seed, c.exactlyOnce), c.steps); got != c.want {
				t.Fatalf("a program that %s is killed at step %d with seed %d, want %d", c.program, got, seed, c.want)
			}
		}
	}
}

func TestAProgramThatNeverCommitsIsKilledToo(t *testing.T) {
	for steps, least := range map[string]int{"o": 1000, "f": 11_000} {
		if got := killedAt(planFor(1, false), strings.Repeat(steps, 20_000)); got < least || got > least+3000 {
			t.Errorf("with only %s, the kill comes after %d ms, want %d to %d", steps, got, least, least+3000)
		}
	}
}

func TestLaterKillsHitOtherRecordsInEachSeed(t *testing.T) {
	steps, places := strings.Repeat("foc", 2000), map[int]bool{}
	for seed := range 10 {
		p := planFor(seed, false)
		killedAt(p, steps)
		killedAt(p, steps)
		at := killedAt(p, steps)
		places[at] = true
		if at < 1000 || steps[at] != 'c' {
			t.Errorf("seed %d: the third kill comes at step %d, want a commit after a second", seed, at)
		}
	}
	if len(places) < 5 {
		t.Errorf("ten seeds kill only at %v", places)
	}
}
