package campaign

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"seedlog/cmd/internal/campaign/mutant"
	"seedlog/scenarios"
)

// surveyBudgets limits the CPU time of a survey, as a multiple of one mutant's budget.
const surveyBudgets = 5

// survey records which runs of the unmodified code reach each drawn mutant. All mutants of a draw share one survey.
// Runs are deterministic, so a run that never reaches a mutant would be the same with it, and need not be repeated.
type survey struct {
	runs     map[string][]surveyedRun // by scenario
	findings []finding
}

type surveyedRun struct {
	seed  uint64
	cpu   time.Duration
	sites map[string]int // as in outcome
}

func takeSurvey(g *hunter) (*survey, error) {
	left := g.budget * time.Duration(min(len(g.mutants), surveyBudgets))
	fmt.Fprintf(os.Stderr, "finding the scenarios that reach each mutant, for %.0f core-seconds\n", left.Seconds())

	s := &survey{runs: make(map[string][]surveyedRun)}
	search := g.newSearch(new(mutant.Mutant))
	next := func() (request, bool) {
		// Even a small budget must try each scenario, or code that only one of them runs would count as not reached.
		return request{Run: search.next()}, (left > 0 || len(s.runs) < len(search.shares)) && g.ctx.Err() == nil
	}
	err := drive(g.workers, func() *worker { return g.build.worker("") }, next, func(run scenarios.Replay, o *outcome) error {
		search.add(run, o)
		left -= o.CPU
		s.runs[run.Scenario] = append(s.runs[run.Scenario], surveyedRun{run.Seed, o.CPU, o.Sites})
		if !o.OK && !slices.ContainsFunc(s.findings, func(f finding) bool { return f.Signature == o.Signature }) {
			s.findings = append(s.findings, finding{run, o.Found, o.Signature, o.Line, unmodified})
		}
		return nil
	})
	return s, cmp.Or(err, g.ctx.Err())
}

// searchFor returns a search in the scenarios in which the mutant would have made a difference. Each starts with the
// seeds that showed one. Its weight is the square root of the differences, so that one busy loop does not get all the time.
//
// If there are no such scenarios, the search uses those that called the mutant's function. The survey has then already
// spent part of the budget on the same search, and that time is returned too.
func (s *survey) searchFor(name string) (_ *search, spent time.Duration) {
	var differing, calling []*scenarioShare
	for _, scenario := range slices.Sorted(maps.Keys(s.runs)) {
		share := &scenarioShare{scenario: scenario}
		var calls, differences int
		for _, run := range s.runs[scenario] {
			share.seeds = max(share.seeds, run.seed)
			n, called := run.sites[name]
			if called {
				calls++
				spent += run.cpu
			}
			if n > 0 {
				differences += n
				share.first = append(share.first, run.seed)
			}
		}

		share.weight = math.Sqrt(float64(cmp.Or(differences, calls)))
		if differences > 0 {
			differing = append(differing, share)
		} else if calls > 0 {
			calling = append(calling, share)
		}
	}

	if len(differing) == 0 {
		return &search{mutant: name, shares: calling}, spent
	}
	// The first runs follow this order, and most mutants need only a few.
	slices.SortStableFunc(differing, func(a, b *scenarioShare) int { return cmp.Compare(b.weight, a.weight) })
	return &search{mutant: name, shares: differing}, 0
}
