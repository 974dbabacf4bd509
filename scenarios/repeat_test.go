package scenarios_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"seedlog/scenarios"
	"seedlog/sim/timeline"
)

func execute(t *testing.T, o scenarios.Options) *scenarios.Result {
	t.Helper()
	r, err := scenarios.Execute(o)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// changes returns the timeline.Change entries (node events) of r, up to and including the given time.
func changes(r *scenarios.Result, until time.Duration) []timeline.Entry {
	return slices.DeleteFunc(slices.Clone(r.Timeline().Entries), func(e timeline.Entry) bool { return e.Kind != timeline.Change || e.At > until })
}

func TestTheBranchesOfAReplayFileHaveNoEffect(t *testing.T) {
	path := filepath.Join(t.TempDir(), "replay.json")
	if err := os.WriteFile(path, []byte(`{"scenario": "swarm", "seed": 2, "ops": 20, "branches": "0.001s/7/b1"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	replay, err := scenarios.ReadReplay(path)
	if err != nil {
		t.Fatal(err)
	}
	if execute(t, replay.Options()).Trace != execute(t, scenarios.Options{Seed: 2, Ops: 20}).Trace {
		t.Error("the branch changes the run")
	}
}

// A harness.Reduction that keeps every fault, client and topic must reproduce the original run, because the
// shrinking of a failed run starts from such a reduction.
func TestAReductionWithAllPartsRepeatsTheRun(t *testing.T) {
	if os.Getenv("SEEDLOG_FULL") == "" {
		t.Skip("NOT TESTED: a long variant; set SEEDLOG_FULL=1, as .ci/run does")
	}
	for seed := range uint64(4) {
		o := scenarios.Options{Scenario: scenarios.ClusterOfThree, Seed: seed, Ops: 100}
		whole := execute(t, o)
		o.Reduction = &scenarios.Reduction{Length: whole.SafetyLength, Windows: whole.Activity}
		for _, u := range whole.Parts {
			o.Reduction.Parts = append(o.Reduction.Parts, u.Part)
		}
		if healed := whole.Timeline().Healed; !slices.Equal(changes(whole, healed), changes(execute(t, o), healed)) {
			t.Errorf("seed %d differs from its reduction", seed)
		}
	}
}
