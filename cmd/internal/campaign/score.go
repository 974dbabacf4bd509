package campaign

import (
	"slices"

	"seedlog/scenarios"
)

// This file decides whether a simulation run failed because of its mutant, a patch that injects a bug.
//
// It is not enough that the same run passes without the patch. Any patch shifts the timing, and so can steer a
// run into an unrelated bug. A [mutantJudge] therefore also requires that the unpatched code does not fail in that
// way under other task schedules. If the failure is not one that the patch expects, it must also recur in a
// second patched run, which an unrelated bug rarely does.

// schedules is the number of other task schedules under which a failing run is repeated with the same faults.
const schedules = 6

// judgedRun is how a run ended.
type judgedRun struct {
	// Failures lists the violated invariants and the kind of crash. It is empty if the run passed.
	Failures []string
	// Signature describes the first failure.
	Signature string
	// Broad is set if the first failure's name covers unrelated causes, as "panic" does.
	Broad bool
	// Died is set if the worker process exited or hung. The cause may be the machine rather than the patch.
	Died bool
	// PatchIdle is set if the patched code is known not to have run.
	PatchIdle bool
}

// mutantScore is the reason why a failure does or does not count as catching the mutant.
type mutantScore string

// The verdicts under which a failure counts as catching the mutant.
const (
	scoreNamed      mutantScore = "the patch names the invariant"
	scoreRepeats    mutantScore = "it repeats under another schedule"
	scoreSecondSeed mutantScore = "a second seed fails in the same way"
	scoreScripted   mutantScore = "the script passes without the patch"
)

// The verdicts under which a failure does not count as catching the mutant.
const (
	scoreNotRun        mutantScore = "the patched code did not run"
	scoreWithoutPatch  mutantScore = "it fails without the patch, too"
	scoreOtherSchedule mutantScore = "it fails without the patch under another schedule"
	scoreKnownFailure  mutantScore = "another run has that signature without the patch"
	scoreDiedOnce      mutantScore = "the worker died, but not in a second try"
	scoreUnconfirmed   mutantScore = "it did not repeat, and the patch does not name it"
)

// Counts reports whether a failure with this verdict counts as catching the mutant.
func (v mutantScore) Counts() bool {
	return slices.Contains([]mutantScore{scoreNamed, scoreRepeats, scoreSecondSeed, scoreScripted}, v)
}

// mutantJudge decides which failures were caused by one particular mutant.
type mutantJudge struct {
	// Execute performs one simulation run. The patch is active only if the Replay's Mutant field names it.
	Execute func(scenarios.Replay) (judgedRun, error)
	// Expect lists the invariants that the patch file says its bug will violate.
	Expect []string

	// unconfirmed maps each failure that was seen only once to the run that had it.
	unconfirmed map[string]scenarios.Replay
	// known holds the judgedRun.Signature of each failure that was seen in an unpatched run.
	known map[string]bool
}

// Decide judges one of the failures in the result of a run with the mutant.
func (j *mutantJudge) Decide(run scenarios.Replay, result judgedRun, failure string) (mutantScore, error) {
	if result.PatchIdle {
		return scoreNotRun, nil
	}
	// similar() tests the results of unpatched runs: any failure with the same name shows that the patch is not
	// the cause. same() tests the results of the patched runs that should confirm the failure. If the name is too
	// general for that (result.Broad), same() compares judgedRun.Signature instead.
	similar := func(other judgedRun) bool { return slices.Contains(other.Failures, failure) }
	same := similar
	cause := failure
	if result.Broad {
		same = func(other judgedRun) bool { return other.Signature == result.Signature }
		cause = result.Signature
	}
	if result.Died {
		if again, err := j.fails(run, same); !again || err != nil {
			return scoreDiedOnce, err
		}
	}
	unpatched := run
	unpatched.Mutant = ""
	if fails, err := j.fails(unpatched, similar); fails || err != nil {
		return scoreWithoutPatch, err
	}
	random := scenarios.IsRandom(run.Scenario)
	if random {
		if fails, err := j.failsUnderOtherSchedules(unpatched, similar); fails || err != nil {
			return scoreOtherSchedule, err
		}
	}
	switch {
	case j.known[result.Signature]:
		return scoreKnownFailure, nil
	case !random:
		return scoreScripted, nil
	case slices.Contains(j.Expect, failure):
		return scoreNamed, nil
	}
	if earlier, ok := j.unconfirmed[cause]; ok && (earlier.Seed != run.Seed || earlier.Scenario != run.Scenario) {
		return scoreSecondSeed, nil
	}
	if fails, err := j.failsUnderOtherSchedules(run, same); fails || err != nil {
		return scoreRepeats, err
	}
	if j.unconfirmed == nil {
		j.unconfirmed = make(map[string]scenarios.Replay)
	}
	j.unconfirmed[cause] = run
	return scoreUnconfirmed, nil
}

func (j *mutantJudge) fails(run scenarios.Replay, matches func(judgedRun) bool) (bool, error) {
	result, err := j.Execute(run)
	if run.Mutant == "" && result.Signature != "" {
		if j.known == nil {
			j.known = make(map[string]bool)
		}
		j.known[result.Signature] = true
	}
	return matches(result), err
}

func (j *mutantJudge) failsUnderOtherSchedules(run scenarios.Replay, matches func(judgedRun) bool) (fails bool, err error) {
	for i := 0; i < schedules && !fails && err == nil; i++ {
		run.Schedule++
		fails, err = j.fails(run, matches)
	}
	return fails, err
}
