package corpus

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"seedlog/cmd/internal/campaign/results"
	"seedlog/scenarios"
	"seedlog/sim/guard"
)

var sites = []guard.Site{
	{File: "a.go", Line: 1, Func: "f", Text: "epoch < current", Kind: guard.Fence},
	{File: "a.go", Line: 2, Func: "f", Text: "err != nil", Kind: guard.Error},
	{File: "a.go", Line: 3, Func: "f", Text: "len(x) > 0"},
}

const passedFence, trippedFence, passedError guard.Outcome = 0, 1, 2

func hits(outcomes ...guard.Outcome) (h guard.Hits) {
	for _, o := range outcomes {
		h.Outcomes, h.At, h.Nodes = append(h.Outcomes, o), append(h.At, 5*time.Second), append(h.Nodes, "b2")
	}
	return h
}

func seed(n uint64) scenarios.Replay { return scenarios.Replay{Scenario: scenarios.Cluster, Seed: n} }

// filled returns a corpus of 100 runs, of which only seed 7 reaches the outcome trippedFence.
func filled(seed7Passes bool) *Corpus {
	c := New("build", sites)
	for n := range uint64(100) {
		if n == 7 {
			c.Add(seed(n), hits(trippedFence), seed7Passes)
		} else {
			c.Add(seed(n), hits(passedFence, passedError), true)
		}
	}
	return c
}

func proposals(c *Corpus, turns int) (runs []scenarios.Replay) {
	for range turns {
		if run, ok := c.Next(1, func(scenarios.Replay) bool { return true }); ok {
			runs = append(runs, run)
		}
	}
	return runs
}

func TestBranchesStartWhereARareGuardTripped(t *testing.T) {
	c, distinct := filled(true), make(map[scenarios.Replay]bool)
	for _, run := range proposals(c, 30) {
		list, err := run.Branches.List()
		if err != nil || run.Seed != 7 || len(list) != 1 || list[0].Node != "b2" || list[0].At > 5*time.Second || list[0].At < 3*time.Second {
			t.Fatalf("proposed %+v: %v", run, err)
		}
		distinct[run] = true
	}
	if len(distinct) != 10 {
		t.Errorf("%d different branches in 30 turns, want 10", len(distinct))
	}
}

func TestFailuresAndCommonRunsAreNotBranched(t *testing.T) {
	if runs := proposals(filled(false), 30); len(runs) > 0 {
		t.Errorf("proposed %+v", runs)
	}
}

func TestABranchDoesNotCountWhatItRepeats(t *testing.T) {
	c, run := filled(true), seed(7)
	for i, branches := range []scenarios.Branches{"5s/1/b2", "4s/1/b2"} {
		run.Branches = branches
		if c.Add(run, hits(trippedFence), true); c.Outcomes[trippedFence].Runs != 1+i {
			t.Errorf("%d runs after %s", c.Outcomes[trippedFence].Runs, branches)
		}
	}
}

func TestAnotherBuildInheritsOnlyValidRareRuns(t *testing.T) {
	path, c := filepath.Join(t.TempDir(), "corpus.json"), filled(true)
	c.Inherited = []scenarios.Replay{{Scenario: "since-removed"}, {Scenario: scenarios.Swarm, Branches: "another syntax"}, seed(7)}
	if err := results.WriteJSON(path, c); err != nil {
		t.Fatal(err)
	}
	if same, err := Open(path, "build", sites); err != nil || same.Runs != 100 {
		t.Fatalf("the same build got %+v and %v", same, err)
	}
	newer, err := Open(path, "newer", sites[:1])
	if err != nil {
		t.Fatal(err)
	}
	if runs := proposals(newer, 30); newer.Runs != 0 || len(runs) != 1 || runs[0] != seed(7) {
		t.Errorf("%d runs are counted, and %+v are proposed", newer.Runs, runs)
	}
}

func TestOnlyACorpusIsReplaced(t *testing.T) {
	path := filepath.Join(t.TempDir(), "corpus.json")
	for content, usable := range map[string]bool{`{"format":99,"sites":"new"}`: true, `{"plan":{}}`: false, `notes`: false, `{"format":1,"sites":[{}]}`: false} {
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(path, "build", sites); (err == nil) != usable {
			t.Errorf("%s: %v", content, err)
		}
	}
}

func TestGuardsThatNeverTrippedAreListed(t *testing.T) {
	var got strings.Builder
	filled(true).WriteGuards(&got)
	const want = `a.go:2: f: error never tripped, passed in 99 runs: err != nil
guards tripped in 100 runs: 1 of 2 (50.0%); error=0/1 fence=1/1 rejection=0/0
`
	if got.String() != want {
		t.Errorf("got\n%s", &got)
	}
}

func TestAConditionThatHoldsWithoutAnErrorMustGoBothWays(t *testing.T) {
	c := New("build", []guard.Site{{Text: "!errors.Is(err, ErrFull)", Kind: guard.Error}, {Text: "err != nil && !errors.Is(err, io.EOF)", Kind: guard.Error}})
	for i, want := range []string{"1 of 2", "2 of 2"} {
		if c.Add(seed(1), hits(guard.Outcome(1-i), 3), true); !strings.Contains(c.Summary(), want) {
			t.Errorf("%s, want %s", c.Summary(), want)
		}
	}
}

func TestInheritedRunsOfOtherScenariosAreKept(t *testing.T) {
	c := New("build", sites)
	c.Inherited = []scenarios.Replay{seed(7)}
	for range branchOdds {
		c.Next(1, func(scenarios.Replay) bool { return false })
	}
	if runs := proposals(c, 30); len(runs) != 1 {
		t.Errorf("proposed %+v", runs)
	}
}
