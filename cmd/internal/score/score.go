// Package score decides whether a failure under a mutant follows from the mutant's patch.
//
// It is not enough that the same run passes without the patch. Any patch shifts the timing, and so
// can steer a run into an unrelated bug. Such a bug also shows in similar runs without the patch,
// and it rarely shows twice, so both are checked.
package score

import (
	"slices"

	"seedlog/scenarios"
)

// schedules is the number of other schedules under which a failing run's faults are repeated.
const schedules = 6

// Result is how a run ended.
type Result struct {
	// Failures lists the violated invariants and the kind of crash. It is empty if the run passed.
	Failures []string
	// PatchIdle is set if the patched code is known not to have run.
	PatchIdle bool
}

// Verdict says whether a failure counts, and why.
type Verdict string

// The verdicts that count.
const (
	Named      Verdict = "the patch names the invariant"
	Repeats    Verdict = "it repeats under another schedule"
	SecondSeed Verdict = "a second seed fails in the same way"
	Scripted   Verdict = "the script passes without the patch"
)

// The verdicts that do not count.
const (
	NotRun        Verdict = "the patched code did not run"
	WithoutPatch  Verdict = "it fails without the patch, too"
	OtherSchedule Verdict = "it fails without the patch under another schedule"
	Unconfirmed   Verdict = "it did not repeat, and the patch does not name it"
)

// Counts reports whether the mutant is caught.
func (v Verdict) Counts() bool { return v == Named || v == Repeats || v == SecondSeed || v == Scripted }

// Judge judges the failures of one mutant.
type Judge struct {
	// Execute makes a run, with the patch if the run names the mutant.
	Execute func(scenarios.Replay) (Result, error)
	// Expect lists the invariants that the patch names.
	Expect []string

	// unconfirmed has an earlier run for each failure that was seen once.
	unconfirmed map[string]scenarios.Replay
}

// Decide judges one of the failures in the result of a run with the mutant.
func (j *Judge) Decide(run scenarios.Replay, result Result, failure string) (Verdict, error) {
	if result.PatchIdle {
		return NotRun, nil
	}
	unpatched := run
	unpatched.Mutant = ""
	if fails, err := j.fails(unpatched, failure); fails || err != nil {
		return WithoutPatch, err
	}
	if !scenarios.IsRandom(run.Scenario) {
		return Scripted, nil
	}
	if fails, err := j.failsUnderOtherSchedules(unpatched, failure); fails || err != nil {
		return OtherSchedule, err
	}
	if slices.Contains(j.Expect, failure) {
		return Named, nil
	}
	if earlier, ok := j.unconfirmed[failure]; ok && (earlier.Seed != run.Seed || earlier.Scenario != run.Scenario) {
		return SecondSeed, nil
	}
	if fails, err := j.failsUnderOtherSchedules(run, failure); fails || err != nil {
		return Repeats, err
	}
	if j.unconfirmed == nil {
		j.unconfirmed = make(map[string]scenarios.Replay)
	}
	j.unconfirmed[failure] = run
	return Unconfirmed, nil
}

func (j *Judge) fails(run scenarios.Replay, failure string) (bool, error) {
	result, err := j.Execute(run)
	return slices.Contains(result.Failures, failure), err
}

func (j *Judge) failsUnderOtherSchedules(run scenarios.Replay, failure string) (fails bool, err error) {
	for i := 0; i < schedules && !fails && err == nil; i++ {
		run.Schedule++
		fails, err = j.fails(run, failure)
	}
	return fails, err
}
