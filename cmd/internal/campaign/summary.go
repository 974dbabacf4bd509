package campaign

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"seedlog/cmd/internal/campaign/results"
	"seedlog/scenarios"
)

// totals converts the outcome of a single run to results.Totals, so that it can be added to those of other
// runs.
func (o *outcome) totals(scenario string) results.Totals {
	one := map[bool]int{true: 1}
	t := results.Totals{
		Runs: 1, Failures: one[!o.OK], Events: o.Events, Ops: o.Ops, CPU: o.CPU, Sim: o.Sim,
		Rolled: one[o.Probes["segment-rolled"] >= 3], Probes: o.Probes, Counts: o.Counts, Faults: make(map[string]results.FaultTotal),
		Scenarios: map[string]results.ScenarioTotal{scenario: {Runs: 1, Failures: one[!o.OK], CPU: o.CPU}},
		Areas:     map[results.Area]int{results.AreaOf(o.Found, scenario, o.Faults): 1},
	}
	for _, f := range o.Faults {
		t.Faults[f.Name] = results.FaultTotal{
			EnabledRuns:   one[f.Enabled],
			EffectiveRuns: one[f.Enabled && f.Effective > 0],
			Fired:         f.Fired,
			Effective:     f.Effective,
		}
	}
	return t
}

// group converts the outcome of a failing run to a group of one.
func (o *outcome) group(run scenarios.Replay) results.Group {
	area := results.AreaOf(o.Found, run.Scenario, o.Faults)
	return results.Group{
		Signature: o.Signature, Count: 1, Examples: []scenarios.Replay{run}, Report: o.Report,
		Areas: map[results.Area]results.Occurrences{area: {Count: 1, Example: run}},
	}
}

func printSummary(out io.Writer, s *results.Shard) {
	t := s.Totals
	w := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	fmt.Fprintf(w, "fault\tseeds enabled\teffective in\tfired\teffective\n")
	for _, name := range slices.Sorted(maps.Keys(t.Faults)) {
		f := t.Faults[name]
		fmt.Fprintf(w, "%s\t%d\t%d%%\t%d\t%d\n", name, f.EnabledRuns, 100*f.EffectiveRuns/max(1, f.EnabledRuns), f.Fired, f.Effective)
	}
	w.Flush()
	printChecks(out, t)
	var reached, expected []string
	for _, name := range slices.Sorted(maps.Keys(t.Probes)) {
		reached = append(reached, fmt.Sprintf("%s %d", name, t.Probes[name]))
	}
	fmt.Fprintf(out, "probes: %s\n", strings.Join(reached, ", "))
	for _, scenario := range s.Plan.Expanded() {
		expected = append(expected, scenarios.ProbesOf(scenario)...)
	}
	if len(expected) > 0 {
		slices.Sort(expected)
		never := slices.DeleteFunc(slices.Compact(expected), func(name string) bool { return t.Probes[name] > 0 })
		fmt.Fprintf(out, "probes never reached: %d %s\n", len(never), strings.Join(never, " "))
	}
	fmt.Fprintf(out, "three segment rolls in %d%% of seeds\n", 100*t.Rolled/max(1, t.Runs))
	printScenarios(out, t)
	cpu := max(t.CPU.Seconds(), 1e-9)
	fmt.Fprintf(out,
		"seeds=%d failures=%d events=%d ops=%d sim=%.0fs wall=%.1fs cpu=%.1fs events/s/core=%.0f seeds/core-hour=%.0f ops/seed=%.0f sim/real=%.0f\n",
		t.Runs, t.Failures, t.Events, t.Ops, t.Sim.Seconds(), s.Elapsed.Seconds(), t.CPU.Seconds(), float64(t.Events)/cpu,
		float64(t.Runs)/cpu*3600, float64(t.Ops)/float64(max(1, t.Runs)), t.Sim.Seconds()/cpu)
	printGroups(out, s.Groups)
}

func printScenarios(out io.Writer, t results.Totals) {
	w := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	fmt.Fprintf(w, "scenario\truns\tfailures\tcore-seconds\tshare\tms/run\n")
	for _, name := range slices.Sorted(maps.Keys(t.Scenarios)) {
		s := t.Scenarios[name]
		cpu := s.CPU.Seconds()
		fmt.Fprintf(w, "%s\t%d\t%d\t%.1f\t%.1f%%\t%.1f\n", name, s.Runs, s.Failures, cpu, 100*cpu/max(t.CPU, 1).Seconds(), 1000*cpu/float64(s.Runs))
	}
	w.Flush()
}

// printChecks prints how many operations each check examined and exempted, and how often each exemption was
// used.
func printChecks(out io.Writer, t results.Totals) {
	w := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	fmt.Fprintf(w, "check\tjudged\texcused\tshare judged\tof\texcused by\n")
	for _, c := range t.CheckRows() {
		fmt.Fprintf(w, "%v\t%d\t%d\t%.2f%%\t%s\t%s\n", c.Check, c.Judged, c.Excused, c.Percent(), c.Unit(), c.ExcusedBy)
	}
	w.Flush()
	var uses []string
	for _, e := range t.ExemptionRows() {
		uses = append(uses, fmt.Sprintf("%v %d", e.Exemption, e.Used))
	}
	fmt.Fprintf(out, "exemptions: %s\n", strings.Join(uses, ", "))
}

func printGroups(out io.Writer, groups []*results.Group) {
	for _, g := range groups {
		fmt.Fprintf(out, "FAIL %s (%d runs)\n", g.Signature, g.Count)
		for _, run := range g.Examples {
			fmt.Fprintf(out, "  replay: %s\n", replayCommandLine(run))
		}
		if s := g.Shrunk; s != nil {
			fmt.Fprintf(out, "  shrunk to %v in %s.json\n", s.After, results.BaseName(s.Replay))
			printNotes(out, results.BaseName(s.Replay), s)
		} else if g.NotShrunk != "" {
			fmt.Fprintf(out, "  not shrunk: %s\n", g.NotShrunk)
		}
	}
}

// replayCommandLine returns the shell command that repeats a run. The run must not have been shrunk, since
// run.Reduction cannot be given as flags.
func replayCommandLine(run scenarios.Replay) string {
	if run.Mutant == "" {
		return run.Options().Command()
	}
	line := fmt.Sprintf("go run ./cmd/campaign replay -mutant %s -scenario %s -seed %d -ops %d", run.Mutant, run.Scenario, run.Seed, run.Ops)
	if run.Schedule != 0 {
		line += fmt.Sprint(" -schedule ", run.Schedule)
	}
	return line
}
