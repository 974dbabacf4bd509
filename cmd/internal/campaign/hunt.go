package campaign

import (
	"cmp"
	"context"
	"slices"
	"time"

	"seedlog/checker"
	"seedlog/cmd/internal/campaign/mutant"
	"seedlog/cmd/internal/campaign/results"
	"seedlog/scenarios"
)

// scriptSeeds is the number of seeds tried for a scripted scenario. It is small because scripts make few
// random choices.
const scriptSeeds = 12

// hunter tests whether the simulator finds bugs. A mutant is a patch that injects a bug, and for each mutant
// the hunter searches for a run that fails.
type hunter struct {
	ctx     context.Context
	mutants []*mutant.Mutant
	build   *build  // nil until a mutant needs it
	survey  *survey // nil until a drawn mutant needs it
	workers int
	// budget and shrinkBudget limit the CPU time per mutant for searching and for shrinking. The time spent
	// deciding whether the mutant caused a failure is not counted.
	budget, shrinkBudget time.Duration
	// randomOnly skips scripted scenarios, and lets a violation of any invariant catch the mutant. This measures
	// what the random search finds without hints from the patch.
	randomOnly bool
	state      string
	// scenarios, if set, lists the only scenarios to run. It overrides both the default mix and the scenarios that
	// a patch's header names.
	scenarios []string
	// codes holds the hashes of this executable and of the source tree, ordered so that codes[0] identifies the
	// code that the workers run. Saved results are labeled with codes[0].
	codes [2]string
}

// hunt is the result of the search for a failure under one mutant.
type hunt struct {
	m *mutant.Mutant
	// Code identifies the code and the patch that the result belongs to.
	Code string
	// Idle counts the Runs that called no patched function.
	Runs, Idle int
	Spent      time.Duration
	// NotReached is set if a drawn mutant made no difference in any run.
	NotReached bool `json:",omitempty"`
	Caught     *finding
	// Findings are the failures that do not count as catching the mutant, one for each signature and verdict.
	Findings  []finding
	Shrunk    *results.Shrunk
	NotShrunk string
}

// finding is a failing run.
type finding struct {
	Run                 scenarios.Replay
	By, Signature, Line string
	Verdict             mutantScore
}

// The hunter assigns these verdicts itself. All other verdicts come from mutantJudge.
const (
	notNamed   mutantScore = "the patch names another invariant"
	unmodified mutantScore = "found without the patch"
)

// scenarioShare is one scenario's share of a hunt's CPU time.
type scenarioShare struct {
	scenario string
	weight   float64
	first    []uint64 // seeds to run before the others
	seeds    uint64   // the last of the other seeds that has run
	spent    time.Duration
}

// hunt searches where the mutant's patch says. If the mutant survives, it gets the same budget again without those
// hints, because scenarios and checks that are newer than the patch may catch it.
func (g *hunter) hunt(h *hunt) error {
	if h.m.Drawn() {
		return g.huntDrawn(h)
	}
	if err := g.spendBudget(h, g.newSearch(h.m)); err != nil || h.Caught != nil || g.randomOnly || g.scenarios != nil {
		return err
	}
	unhinted := *g
	unhinted.randomOnly = true
	unhinted.budget = h.Spent + g.budget
	return unhinted.spendBudget(h, unhinted.newSearch(h.m))
}

// huntDrawn searches in the scenarios that reach a drawn mutant, and accepts any failure that the mutant causes.
func (g *hunter) huntDrawn(h *hunt) (err error) {
	unhinted := *g
	unhinted.randomOnly = true
	if g.survey == nil {
		if g.survey, err = takeSurvey(&unhinted); err != nil {
			return err
		}
		h.Findings = g.survey.findings
	}

	search, spent := g.survey.searchFor(h.m.Name)
	h.Spent = min(spent, g.budget)
	if len(search.shares) > 0 {
		err = unhinted.spendBudget(h, search)
	}
	h.NotReached = h.Runs == h.Idle
	return err
}

// finished reports whether the search has a result.
func (h *hunt) finished() bool { return h.Runs > 0 || h.NotReached }

// spendBudget makes the runs of a search until the mutant is caught or g.budget is spent.
func (g *hunter) spendBudget(h *hunt, search *search) error {
	workers := map[string]*worker{"": g.build.worker(""), h.m.Name: g.build.worker(h.m.Name)}
	defer workers[""].close()
	defer workers[h.m.Name].close()
	judge := &mutantJudge{Expect: h.m.Expect, Execute: func(run scenarios.Replay) (judgedRun, error) {
		o, err := workers[run.Mutant].send(request{Run: run})
		if err != nil {
			return judgedRun{}, err
		}
		if !o.OK && run.Mutant == "" {
			h.addFinding(finding{run, o.Found, o.Signature, o.Line, unmodified})
		}
		return o.result(), nil
	}}
	next := func() (request, bool) {
		return request{Run: search.next()}, h.Caught == nil && h.Spent < g.budget && g.ctx.Err() == nil
	}
	return drive(g.workers, func() *worker { return g.build.worker(h.m.Name) }, next, func(run scenarios.Replay, o *outcome) error {
		if h.Caught != nil {
			return nil
		}
		search.add(run, o)
		h.Runs++
		h.Spent += o.CPU
		if o.PatchIdle {
			h.Idle++
		}
		if o.OK {
			return nil
		}
		return g.score(h, judge, run, o)
	})
}

// score records a failing run in h.Caught if the mutant caused the failure, and otherwise in h.Findings.
func (g *hunter) score(h *hunt, judge *mutantJudge, run scenarios.Replay, o *outcome) (err error) {
	f := finding{run, o.Found, o.Signature, o.Line, notNamed}
	// Look for a violation that the patch expects, unless the run ended in a panic or a deadlock (o.Kind). Three
	// more invariants are accepted for every mutant:
	//  - MatchesModel, because model-based scenarios report all failures under that name;
	//  - StoragePostconditions and CoresConsistent, because their violation ends the run before the expected check is reached.
	expect := append([]string{checker.MatchesModel, checker.StoragePostconditions, checker.CoresConsistent}, h.m.Expect...)
	i := slices.IndexFunc(o.All, func(name string) bool { return o.Kind == "" && slices.Contains(expect, name) })
	if i >= 0 {
		f.By = o.All[i]
	}
	if i >= 0 || g.randomOnly {
		if f.Verdict, err = judge.Decide(run, o.result(), f.By); err != nil {
			return err
		}
	} else if !slices.ContainsFunc(h.Findings, func(old finding) bool { return old.Signature == f.Signature }) {
		run.Mutant = "" // rerun without the mutant; Execute records the failure if it still occurs
		if _, err = judge.Execute(run); err != nil {
			return err
		}
	}
	if f.Verdict.Counts() {
		h.Caught = &f
	} else {
		h.addFinding(f)
	}
	return nil
}

func (h *hunt) addFinding(f finding) {
	if !slices.ContainsFunc(h.Findings, func(old finding) bool { return old.Signature == f.Signature && old.Verdict == f.Verdict }) {
		h.Findings = append(h.Findings, f)
	}
}

func (o *outcome) result() judgedRun {
	if o.OK {
		return judgedRun{PatchIdle: o.PatchIdle}
	}
	return judgedRun{
		Failures: append([]string{o.Found}, o.All...), Signature: o.Signature, Broad: o.isBroad(),
		Died: o.Kind == "crash" || o.Kind == "hang", PatchIdle: o.PatchIdle,
	}
}

func (g *hunter) needsShrinking(h *hunt) bool {
	return g.shrinkBudget > 0 && h.Caught != nil && h.Shrunk == nil && h.NotShrunk == ""
}

func (g *hunter) shrink(h *hunt) (err error) {
	w := g.build.worker(h.m.Name)
	defer w.close()
	if h.Shrunk, err = g.build.shrinkRun(g.ctx, w, h.Caught.Run, g.shrinkBudget); err != nil {
		h.NotShrunk = err.Error()
	}
	return nil
}

// search chooses the runs of a hunt.
type search struct {
	mutant  string
	scripts []scenarios.Replay
	shares  []*scenarioShare
}

// sharesOf divides the CPU time for m among scenarios. If g.randomOnly is set, it ignores the scenario that
// m's patch names.
func (g *hunter) sharesOf(m *mutant.Mutant) (shares []*scenarioShare) {
	names := []string{cmp.Or(m.Swarm, scenarios.Swarm)}
	if g.scenarios != nil {
		names = g.scenarios
	} else if g.randomOnly {
		names = []string{results.Mix}
	}
	byName := make(map[string]*scenarioShare)
	for _, name := range names {
		for _, p := range results.ExpandMix(name) {
			if byName[p.Scenario] == nil {
				byName[p.Scenario] = &scenarioShare{scenario: p.Scenario}
				shares = append(shares, byName[p.Scenario])
			}
			byName[p.Scenario].weight += p.Share
		}
	}
	return shares
}

func (g *hunter) newSearch(m *mutant.Mutant) *search {
	s := &search{mutant: m.Name, shares: g.sharesOf(m)}
	for _, name := range m.Scenarios {
		for seed := uint64(1); seed <= scriptSeeds && !g.randomOnly && g.scenarios == nil; seed++ {
			s.scripts = append(s.scripts, scenarios.Replay{Scenario: name, Seed: seed, Mutant: m.Name})
		}
	}
	return s
}

func (s *search) next() (run scenarios.Replay) {
	if len(s.scripts) > 0 {
		run = s.scripts[0]
		s.scripts = s.scripts[1:]
		return run
	}
	behind := slices.MinFunc(s.shares, func(a, b *scenarioShare) int {
		return cmp.Compare(a.spent.Seconds()/a.weight, b.spent.Seconds()/b.weight)
	})
	return scenarios.Replay{Scenario: behind.scenario, Seed: behind.nextSeed(), Mutant: s.mutant}
}

func (s *scenarioShare) nextSeed() uint64 {
	if len(s.first) > 0 {
		seed := s.first[0]
		s.first = s.first[1:]
		return seed
	}
	s.seeds++
	return s.seeds
}

func (s *search) add(run scenarios.Replay, o *outcome) {
	i := slices.IndexFunc(s.shares, func(sh *scenarioShare) bool { return sh.scenario == run.Scenario })
	if i >= 0 {
		s.shares[i].spent += o.CPU
	}
}
