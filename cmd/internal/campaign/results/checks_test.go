package results

import (
	"html"
	"slices"
	"strings"
	"testing"

	"seedlog/checker"
	"seedlog/scenarios"
)

func TestIdleChecksCountOnlyInLongRandomCampaigns(t *testing.T) {
	var tally checker.Tally
	for _, c := range checker.Checks() {
		if c != checker.Swaps {
			tally.Count(c, 1)
		}
	}
	for _, c := range []struct {
		plan Plan
		runs int
		want []checker.Check
	}{
		{Plan{Scenarios: []string{scenarios.Swarm}}, 1000, []checker.Check{checker.Swaps}},
		{Plan{Scenarios: []string{scenarios.Swarm}}, 999, nil},
		{Plan{Scenarios: []string{scenarios.Swarm, scenarios.Cluster}}, 1000, nil},
		{Plan{Scenarios: []string{scenarios.Swarm}, Ops: 10}, 1000, nil},
		{Plan{Scenarios: []string{"write-error"}}, 1000, nil},
	} {
		s := Shard{Plan: c.plan}
		s.Totals.Add(Totals{Runs: c.runs, Counts: tally.Counts()})
		if got := s.IdleChecks(); !slices.Equal(got, c.want) {
			t.Errorf("%d runs of %+v: idle checks %v, want %v", c.runs, c.plan, got, c.want)
		}
	}
}

func TestOnlyTheMixMustExerciseEveryCheck(t *testing.T) {
	idle := func(scenario string, clusterRuns int) []checker.Check {
		s := Shard{Plan: Plan{Scenarios: []string{scenario}}}
		s.Totals.Add(Totals{Runs: 50_000, Scenarios: map[string]ScenarioTotal{scenarios.Cluster: {Runs: clusterRuns}}})
		return s.IdleChecks()
	}
	for _, c := range []checker.Check{checker.Restores, checker.Contract} {
		if !slices.Contains(idle(Mix, 1000), c) || slices.Contains(idle(scenarios.Cluster, 50_000), c) {
			t.Errorf("%v must be required of the mix, and not of broad runs", c)
		}
	}
	if got := idle(Mix, 999); got != nil {
		t.Errorf("a mix with few cluster runs must exercise %v", got)
	}
}

func TestReportShowsSharesAndReasons(t *testing.T) {
	var tally checker.Tally
	tally.Count(checker.Sends, 8)
	tally.Excuse(checker.Sends, checker.ExpiredProducer)
	var r Report
	r.Totals.Add(Totals{Counts: tally.Counts()})
	var page strings.Builder
	if err := r.Write(&page); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"87.50 %", checker.ExpiredProducer.Reason()} {
		if !strings.Contains(html.UnescapeString(page.String()), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}
