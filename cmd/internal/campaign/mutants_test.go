package campaign

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"seedlog/cmd/internal/campaign/mutant"
)

func TestAResultOfOtherCodeIsRefused(t *testing.T) {
	g, m := &hunter{ctx: t.Context(), state: t.TempDir(), codes: [2]string{"a"}}, &mutant.Mutant{Name: "m", ID: "m@1"}
	h := must(g.load(m))
	h.Runs = 5
	if err := g.saveHunt(h, nil); err != nil || must(g.load(m)).Runs != 5 {
		t.Fatalf("the result was not kept: %v", err)
	}
	if _, err := g.load(&mutant.Mutant{Name: "m", ID: "m@2"}); err == nil {
		t.Error("another patch got the result")
	}
	g.codes[0] = "b"
	if _, err := g.load(m); err == nil {
		t.Error("other code got the result")
	}
}

func TestAFailureWithoutThePatchFailsTheCommand(t *testing.T) {
	caught := func(name, signature string, findings ...finding) *hunt {
		return &hunt{m: &mutant.Mutant{Name: name}, Caught: &finding{Signature: signature, Verdict: scoreNamed}, Findings: findings}
	}
	var out strings.Builder
	err := printHunts(&out, []*hunt{caught("a", "I4: gone"), caught("b", "I3: moved", finding{Signature: "I4: gone", Verdict: unmodified})})
	if err == nil || !strings.Contains(err.Error(), "I4: gone") || strings.Count(out.String(), "DOUBTFUL") != 1 {
		t.Errorf("got %v and\n%s", err, &out)
	}
}

func TestAMutantThatWasNotReachedHasNotSurvived(t *testing.T) {
	m := &mutant.Mutant{Name: "m"}
	caught := &hunt{m: m, Caught: new(finding)}
	for want, hunts := range map[string][]*hunt{
		"1 of 2 mutants survived":                         {caught, {m: m}},
		"0 of 2 mutants survived, and 1 were not reached": {caught, {m: m, NotReached: true}},
		"1 of 3 mutants survived, and 1 were not reached": {caught, {m: m}, {m: m, NotReached: true}},
	} {
		var out strings.Builder
		if err := printHunts(&out, hunts); err == nil || err.Error() != want || !strings.Contains(out.String(), "caught 1 of") {
			t.Errorf("got %v, want %s, after\n%s", err, want, &out)
		}
	}
}

func TestARandomHuntTakesNoHintFromThePatch(t *testing.T) {
	runs := func(g *hunter, m *mutant.Mutant) (names []string) {
		for s := g.newSearch(m); len(names) < 100; {
			run := s.next()
			s.add(run, &outcome{CPU: time.Second})
			names = append(names, run.Scenario)
		}
		return names
	}
	g, hinted := &hunter{randomOnly: true}, &mutant.Mutant{Swarm: "cluster-tiered", Scenarios: []string{"write-error"}}
	if got := runs(g, hinted); !slices.Equal(got, runs(g, new(mutant.Mutant))) || !slices.Contains(got, "dense-quorum") {
		t.Errorf("the hunt ran %v, want the mix", got)
	}
	g.scenarios = []string{"drills"}
	if got := slices.Compact(runs(g, hinted)); !slices.Equal(got, g.scenarios) {
		t.Errorf("the hunt ran %v, want only %v", got, g.scenarios)
	}
}

func TestADrawnMutantIsHuntedWhereItMakesADifference(t *testing.T) {
	s := &survey{runs: map[string][]surveyedRun{
		"often":  {{1, time.Second, map[string]int{"a": 0}}, {2, time.Second, map[string]int{"a": 9}}, {3, time.Second, nil}},
		"rarely": {{1, time.Second, map[string]int{"a": 1}}},
		"calls":  {{1, time.Second, map[string]int{"a": 0, "b": 0}}, {2, time.Second, nil}},
	}}
	for _, c := range []struct {
		mutant string
		want   map[string][]uint64
		spent  time.Duration
	}{
		{"a", map[string][]uint64{"often": {2, 4, 5}, "rarely": {1}}, 0},
		{"b", map[string][]uint64{"calls": {3, 4, 5, 6}}, time.Second},
		{"c", nil, 0},
	} {
		search, spent := s.searchFor(c.mutant)
		got := make(map[string][]uint64)
		for i := 0; i < 4 && len(search.shares) > 0; i++ {
			run := search.next()
			search.add(run, &outcome{CPU: time.Second})
			got[run.Scenario] = append(got[run.Scenario], run.Seed)
		}
		if !maps.EqualFunc(got, c.want, slices.Equal) || spent != c.spent {
			t.Errorf("%s: ran %v after %v, want %v after %v", c.mutant, got, spent, c.want, c.spent)
		}
	}
}
