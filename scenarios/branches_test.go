//lint:file-ignore SA1019 branches stay for the replay files of earlier releases

package scenarios_test

import (
	"os"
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

func TestABranchKeepsTheRunUpToItsPoint(t *testing.T) {
	if os.Getenv("SEEDLOG_FULL") == "" {
		t.Skip("NOT TESTED: a long variant; set SEEDLOG_FULL=1, as .ci/run does")
	}
	o := scenarios.Options{Scenario: scenarios.ClusterOfThree, Seed: 2, Ops: 100}
	parent := execute(t, o)
	o.Branches = o.Branches.Add(scenarios.Branch{At: parent.SafetyLength / 2, Salt: 7, Node: "b1"})
	child := execute(t, o)
	point := parent.Timeline().Healed - parent.SafetyLength/2 - time.Millisecond
	if before := changes(parent, point); len(before) == 0 || !slices.Equal(before, changes(child, point)) {
		t.Errorf("the runs differ before the branch at %v", point)
	}
	if end := parent.Timeline().End; slices.Equal(changes(parent, end), changes(child, end)) {
		t.Error("the runs are equal after the branch")
	}
	if again := execute(t, o); again.Trace != child.Trace {
		t.Error("the branch does not replay")
	}
}

func TestInvalidBranchesAreRefused(t *testing.T) {
	for _, text := range []scenarios.Branches{"1s", "x/1/b1", "2s/1/,1s/1/", "-1s/1/", "1s/-1/", "1s/1/,", "2562047h/1/"} {
		if _, err := scenarios.Execute(scenarios.Options{Branches: text}); err == nil {
			t.Errorf("%q was accepted", text)
		}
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
