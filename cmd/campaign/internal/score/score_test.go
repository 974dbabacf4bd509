package score

import (
	"testing"

	"seedlog/scenarios"
)

func judge(expect string, fails func(scenarios.Replay) bool) *Judge {
	return &Judge{Expect: []string{expect}, Execute: func(run scenarios.Replay) (Result, error) {
		if fails(run) {
			return Result{Failures: []string{"I4"}}, nil
		}
		return Result{Failures: []string{"another failure"}}, nil
	}}
}

func once(run scenarios.Replay) bool { return run.Mutant != "" && run.Schedule == 0 }

func TestOnlyFailuresThatFollowFromThePatchCount(t *testing.T) {
	for _, c := range []struct {
		scenario, expect string
		idle             bool
		fails            func(scenarios.Replay) bool
		want             Verdict
		counts           bool
	}{
		{"cluster", "I4", true, once, NotRun, false},
		{"cluster", "I4", false, func(scenarios.Replay) bool { return true }, WithoutPatch, false},
		{"cluster", "I4", false, func(r scenarios.Replay) bool { return once(r) || r.Schedule == 5 }, OtherSchedule, false},
		{"cluster", "I9", false, once, Unconfirmed, false},
		{"cluster", "I4", false, once, Named, true},
		{"cluster", "I9", false, func(r scenarios.Replay) bool { return r.Mutant != "" && r.Schedule%4 == 0 }, Repeats, true},
		{"a-script", "I4", false, once, Scripted, true},
	} {
		got, err := judge(c.expect, c.fails).Decide(scenarios.Replay{Scenario: c.scenario, Mutant: "m"}, Result{PatchIdle: c.idle}, "I4")
		if err != nil || got != c.want || got.Counts() != c.counts {
			t.Errorf("got %q and %v, want %q", got, err, c.want)
		}
	}
}

func TestASecondSeedConfirmsButAnotherScheduleOfTheFirstDoesNot(t *testing.T) {
	j := judge("I9", once)
	for _, c := range []struct {
		run  scenarios.Replay
		want Verdict
	}{
		{scenarios.Replay{Seed: 1, Mutant: "m"}, Unconfirmed},
		{scenarios.Replay{Seed: 1, Mutant: "m", Schedule: 1}, Unconfirmed},
		{scenarios.Replay{Seed: 2, Mutant: "m"}, SecondSeed},
	} {
		if got, err := j.Decide(c.run, Result{}, "I4"); err != nil || got != c.want {
			t.Errorf("%+v: got %q and %v, want %q", c.run, got, err, c.want)
		}
	}
}

// decide has one Judge decide a failure of seed 1, then of seed 2, and so on, one seed for each verdict in
// want. It checks that the Judge returns those verdicts, and that none of them counts as catching the mutant.
// first returns a seed's original failing result, and execute stands in for the Judge's reruns.
func decide(t *testing.T, execute func(scenarios.Replay) Result, first func(seed uint64) Result, want ...Verdict) {
	t.Helper()
	j := &Judge{Expect: []string{"I4"}, Execute: func(run scenarios.Replay) (Result, error) { return execute(run), nil }}
	for i, want := range want {
		run := scenarios.Replay{Seed: uint64(i + 1), Mutant: "m"}
		result := first(run.Seed)
		if got, err := j.Decide(run, result, result.Failures[0]); err != nil || got != want || got.Counts() {
			t.Errorf("seed %d: got %q and %v, want %q", run.Seed, got, err, want)
		}
	}
}

func TestASignatureThatOccursWithoutThePatchNeverCounts(t *testing.T) {
	bug := Result{Failures: []string{"I4"}, Signature: "I4: gone"}
	decide(t, func(run scenarios.Replay) Result { return map[uint64]Result{1: bug}[run.Seed] }, func(uint64) Result { return bug }, WithoutPatch, KnownFailure)
}

func TestUnrelatedPanicsDoNotConfirmEachOther(t *testing.T) {
	panics := func(n uint64) Result {
		return Result{Failures: []string{"panic"}, Signature: []string{"nil map", "index", "closed"}[n], Broad: true}
	}
	decide(t, func(run scenarios.Replay) Result { return map[string]Result{"m": panics(0)}[run.Mutant] }, panics, Unconfirmed, Unconfirmed)
}

func TestKilledWorkersCatchNothing(t *testing.T) {
	killed := Result{Failures: []string{"crash"}, Signature: "crash", Broad: true, Died: true}
	decide(t, func(scenarios.Replay) Result { return Result{} }, func(uint64) Result { return killed }, DiedOnce, DiedOnce)
}
