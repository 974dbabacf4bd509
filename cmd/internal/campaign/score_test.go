package campaign

import (
	"testing"

	"seedlog/scenarios"
)

func judge(expect string, fails func(scenarios.Replay) bool) *mutantJudge {
	return &mutantJudge{Expect: []string{expect}, Execute: func(run scenarios.Replay) (judgedRun, error) {
		if fails(run) {
			return judgedRun{Failures: []string{"I4"}}, nil
		}
		return judgedRun{Failures: []string{"another failure"}}, nil
	}}
}

func once(run scenarios.Replay) bool { return run.Mutant != "" && run.Schedule == 0 }

func TestOnlyFailuresThatFollowFromThePatchCount(t *testing.T) {
	for _, c := range []struct {
		scenario, expect string
		idle             bool
		fails            func(scenarios.Replay) bool
		want             mutantScore
		counts           bool
	}{
		{"cluster", "I4", true, once, scoreNotRun, false},
		{"cluster", "I4", false, func(scenarios.Replay) bool { return true }, scoreWithoutPatch, false},
		{"cluster", "I4", false, func(r scenarios.Replay) bool { return once(r) || r.Schedule == 5 }, scoreOtherSchedule, false},
		{"cluster", "I9", false, once, scoreUnconfirmed, false},
		{"cluster", "I4", false, once, scoreNamed, true},
		{"cluster", "I9", false, func(r scenarios.Replay) bool { return r.Mutant != "" && r.Schedule%4 == 0 }, scoreRepeats, true},
		{"a-script", "I4", false, once, scoreScripted, true},
	} {
		got, err := judge(c.expect, c.fails).Decide(scenarios.Replay{Scenario: c.scenario, Mutant: "m"}, judgedRun{PatchIdle: c.idle}, "I4")
		if err != nil || got != c.want || got.Counts() != c.counts {
			t.Errorf("got %q and %v, want %q", got, err, c.want)
		}
	}
}

func TestASecondSeedConfirmsButAnotherScheduleOfTheFirstDoesNot(t *testing.T) {
	j := judge("I9", once)
	for _, c := range []struct {
		run  scenarios.Replay
		want mutantScore
	}{
		{scenarios.Replay{Seed: 1, Mutant: "m"}, scoreUnconfirmed},
		{scenarios.Replay{Seed: 1, Mutant: "m", Schedule: 1}, scoreUnconfirmed},
		{scenarios.Replay{Seed: 2, Mutant: "m"}, scoreSecondSeed},
	} {
		if got, err := j.Decide(c.run, judgedRun{}, "I4"); err != nil || got != c.want {
			t.Errorf("%+v: got %q and %v, want %q", c.run, got, err, c.want)
		}
	}
}

// decide has one judge decide a failure of seed 1, then of seed 2, and so on, one seed for each verdict in
// want. It checks that the judge returns those verdicts, and that none of them counts as catching the mutant.
// first returns a seed's original failing result, and execute stands in for the judge's reruns.
func decide(t *testing.T, execute func(scenarios.Replay) judgedRun, first func(seed uint64) judgedRun, want ...mutantScore) {
	t.Helper()
	j := &mutantJudge{Expect: []string{"I4"}, Execute: func(run scenarios.Replay) (judgedRun, error) { return execute(run), nil }}
	for i, want := range want {
		run := scenarios.Replay{Seed: uint64(i + 1), Mutant: "m"}
		result := first(run.Seed)
		if got, err := j.Decide(run, result, result.Failures[0]); err != nil || got != want || got.Counts() {
			t.Errorf("seed %d: got %q and %v, want %q", run.Seed, got, err, want)
		}
	}
}

func TestASignatureThatOccursWithoutThePatchNeverCounts(t *testing.T) {
	bug := judgedRun{Failures: []string{"I4"}, Signature: "I4: gone"}
	onlySeedOne := func(run scenarios.Replay) judgedRun { return map[uint64]judgedRun{1: bug}[run.Seed] }
	decide(t, onlySeedOne, func(uint64) judgedRun { return bug }, scoreWithoutPatch, scoreKnownFailure)
}

func TestUnrelatedPanicsDoNotConfirmEachOther(t *testing.T) {
	panics := func(n uint64) judgedRun {
		return judgedRun{Failures: []string{"panic"}, Signature: []string{"nil map", "index", "closed"}[n], Broad: true}
	}
	decide(t, func(run scenarios.Replay) judgedRun { return map[string]judgedRun{"m": panics(0)}[run.Mutant] }, panics, scoreUnconfirmed, scoreUnconfirmed)
}

func TestKilledWorkersCatchNothing(t *testing.T) {
	killed := judgedRun{Failures: []string{"crash"}, Signature: "crash", Broad: true, Died: true}
	decide(t, func(scenarios.Replay) judgedRun { return judgedRun{} }, func(uint64) judgedRun { return killed }, scoreDiedOnce, scoreDiedOnce)
}
