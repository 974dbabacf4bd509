// Package results stores and merges the progress and failures of a campaign, which runs the simulator over
// many seeds. The seeds are divided into shards that run and resume independently. A [Plan] gives each
// seed its scenario, by default from the [Mix].
package results

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"seedlog/checker"
	"seedlog/cmd/internal/campaign/shrink"
	"seedlog/scenarios"
)

// Plan defines the runs of a shard. A shard resumes only with an equal plan.
type Plan struct {
	// Build identifies the executable. A seed means the same run only within one build.
	Build     string   `json:"build"`
	Mutant    string   `json:"mutant,omitempty"`
	Scenarios []string `json:"scenarios"`
	Ops       int      `json:"ops,omitempty"`
	// The shard runs the seeds in [First, Last] for which seed % Count == Index.
	First uint64 `json:"first_seed,string"`
	Last  uint64 `json:"last_seed,string"`
	Index uint64 `json:"shard"`
	Count uint64 `json:"shards"`
}

// Name is the base name of the shard's files.
func (p Plan) Name() string { return fmt.Sprintf("shard-%d-of-%d", p.Index, p.Count) }

// campaign describes what all shards of one campaign have in common.
func (p Plan) campaign() string {
	name := fmt.Sprintf("build %s, scenarios %v, first seed %d, %d shards", p.Build, p.Scenarios, p.First, p.Count)
	if p.Mutant != "" {
		name += ", mutant " + p.Mutant
	}
	return name
}

// Run returns the shard's nth run, or false if it has fewer.
func (p Plan) Run(n uint64) (scenarios.Replay, bool) {
	kinds := uint64(len(p.Scenarios))
	offset := (p.Index+p.Count-p.First%p.Count)%p.Count + n/kinds*p.Count
	seed := p.First + offset
	return scenarios.Replay{Scenario: ResolveMix(p.Scenarios[n%kinds], seed), Seed: seed, Ops: p.Ops, Mutant: p.Mutant}, offset <= p.Last-p.First
}

// Expanded returns p.Scenarios, with [Mix] replaced by the scenarios that it stands for.
func (p Plan) Expanded() (names []string) {
	for _, name := range p.Scenarios {
		for _, part := range ExpandMix(name) {
			names = append(names, part.Scenario)
		}
	}
	return names
}

// BaseName is the name of a run's files, without an extension.
func BaseName(run scenarios.Replay) string { return fmt.Sprintf("%s-%d", run.Scenario, run.Seed) }

// Shard is the state of one shard.
type Shard struct {
	Plan Plan `json:"plan"`
	// Revision is the commit of the build, if it is known.
	Revision string `json:"revision,omitempty"`
	// Workers identifies the executable of the worker processes that run the seeds. It is set only if the campaign
	// compiled that executable from the source tree.
	Workers string `json:"workers,omitempty"`
	// Next and Pending hold run numbers, as passed to [Plan.Run]. Totals includes every run with a number below
	// Next, except the unfinished ones listed in Pending.
	Next    uint64   `json:"next"`
	Pending []uint64 `json:"pending"`
	// Elapsed is the shard's total wall-clock run time. Starts counts how often it was started or resumed.
	Elapsed  time.Duration `json:"elapsed_ns"`
	Starts   int           `json:"starts"`
	Finished bool          `json:"finished"`
	Findings
}

// Findings holds the totals and the failures of a set of runs.
type Findings struct {
	Totals Totals   `json:"totals"`
	Groups []*Group `json:"failures"`
}

// Group collects the failures that have the same signature.
type Group struct {
	Signature string `json:"signature"`
	Count     int    `json:"count"`
	// Examples lists the group's earliest failing runs, up to maxExamples. Report is the failure report of
	// Examples[0].
	Examples []scenarios.Replay `json:"examples"`
	Report   string             `json:"report"`
	Shrunk   *Shrunk            `json:"shrunk,omitempty"`
	// NotShrunk says why shrinking failed.
	NotShrunk string `json:"not_shrunk,omitempty"`
	// Areas divides Count among the areas.
	Areas map[Area]Occurrences `json:"areas,omitempty"`
}

func (g *Group) addAreas(more map[Area]Occurrences) {
	if g.Areas == nil {
		g.Areas = make(map[Area]Occurrences)
	}
	for area, found := range more {
		if old, ok := g.Areas[area]; ok {
			found = Occurrences{old.Count + found.Count, old.Example}
		}
		g.Areas[area] = found
	}
}

// maxExamples limits Group.Examples, to keep the saved state small when most seeds fail.
const maxExamples = 20

// Shrunk is a failing run after package shrink has minimized it.
type Shrunk struct {
	Before shrink.Size      `json:"before"`
	After  shrink.Size      `json:"after"`
	Replay scenarios.Replay `json:"replay"`
	Report string           `json:"report"`
	// Notes are reasons why the reduced run may show a different bug than the original.
	Notes []string `json:"notes,omitempty"`
	// Others lists runs that were tried during shrinking and failed differently from the original, one for each
	// kind of failure.
	Others []scenarios.Replay `json:"others,omitempty"`
}

// AddGroup merges g into the existing group with the same signature. If there is none, it adds g as a new
// group and returns true.
func (f *Findings) AddGroup(g Group) bool {
	i := slices.IndexFunc(f.Groups, func(old *Group) bool { return old.Signature == g.Signature })
	if i < 0 {
		g.Areas = maps.Clone(g.Areas)
		f.Groups = append(f.Groups, &g)
		return true
	}
	old := f.Groups[i]
	old.Count += g.Count
	old.Examples = slices.Concat(old.Examples, g.Examples)
	old.Examples = old.Examples[:min(len(old.Examples), maxExamples)]
	old.addAreas(g.Areas)
	if old.Shrunk == nil || (g.Shrunk != nil && g.Shrunk.After.Compare(old.Shrunk.After) < 0) {
		old.Shrunk = g.Shrunk
	}
	return false
}

// Totals are sums over runs.
type Totals struct {
	Runs     int           `json:"runs"`
	Failures int           `json:"failures"`
	Events   uint64        `json:"events"`
	Ops      int           `json:"operations"`
	CPU      time.Duration `json:"cpu_ns"`
	Sim      time.Duration `json:"simulated_ns"`
	// Rolled counts the runs with at least three segment rolls.
	Rolled int                   `json:"rolled"`
	Faults map[string]FaultTotal `json:"faults"`
	Probes map[string]int64      `json:"probes"`
	// Counts has the number of cases that each check examined or exempted.
	Counts    checker.Counts           `json:"counts"`
	Scenarios map[string]ScenarioTotal `json:"scenarios,omitempty"`
	// Areas has the number of runs in each area.
	Areas map[Area]int `json:"areas,omitempty"`
}

// ScenarioTotal counts the runs of one scenario.
type ScenarioTotal struct {
	Runs     int           `json:"runs"`
	Failures int           `json:"failures"`
	CPU      time.Duration `json:"cpu_ns"`
}

// FaultTotal holds the totals for one kind of fault: in how many runs it was enabled and had an effect, and
// how many times it fired and had an effect.
type FaultTotal struct {
	EnabledRuns   int   `json:"enabled_runs"`
	EffectiveRuns int   `json:"effective_runs"`
	Fired         int64 `json:"fired"`
	Effective     int64 `json:"effective"`
}

// Add adds other totals.
func (t *Totals) Add(o Totals) {
	t.Runs += o.Runs
	t.Failures += o.Failures
	t.Events += o.Events
	t.Ops += o.Ops
	t.CPU += o.CPU
	t.Sim += o.Sim
	t.Rolled += o.Rolled
	t.Counts.Add(o.Counts)
	if t.Faults == nil || t.Probes == nil {
		t.Faults = make(map[string]FaultTotal)
		t.Probes = make(map[string]int64)
	}
	if t.Scenarios == nil {
		t.Scenarios = make(map[string]ScenarioTotal)
	}
	if t.Areas == nil {
		t.Areas = make(map[Area]int)
	}
	for area, runs := range o.Areas {
		t.Areas[area] += runs
	}
	for name, b := range o.Scenarios {
		a := t.Scenarios[name]
		t.Scenarios[name] = ScenarioTotal{a.Runs + b.Runs, a.Failures + b.Failures, a.CPU + b.CPU}
	}
	for name, b := range o.Faults {
		a := t.Faults[name]
		t.Faults[name] = FaultTotal{a.EnabledRuns + b.EnabledRuns, a.EffectiveRuns + b.EffectiveRuns, a.Fired + b.Fired, a.Effective + b.Effective}
	}
	for name, n := range o.Probes {
		t.Probes[name] += n
	}
}
