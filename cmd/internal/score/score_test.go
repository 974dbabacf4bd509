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

func TestASecondSeedConfirmsButABranchOfTheFirstDoesNot(t *testing.T) {
	j := judge("I9", once)
	for _, c := range []struct {
		run  scenarios.Replay
		want Verdict
	}{
		{scenarios.Replay{Seed: 1, Mutant: "m"}, Unconfirmed},
		{scenarios.Replay{Seed: 1, Mutant: "m", Branches: "1s/1/b1"}, Unconfirmed},
		{scenarios.Replay{Seed: 2, Mutant: "m"}, SecondSeed},
	} {
		if got, err := j.Decide(c.run, Result{}, "I4"); err != nil || got != c.want {
			t.Errorf("%+v: got %q and %v, want %q", c.run, got, err, c.want)
		}
	}
}
