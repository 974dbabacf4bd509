package checker

import (
	"slices"
	"testing"
)

func TestEveryCheckAndExemptionIsDescribed(t *testing.T) {
	names := map[string]bool{"": true}
	for _, c := range Checks() {
		if names[c.String()] || c.Runs() == 0 || c.Unit() == "" {
			t.Errorf("check %d needs a name of its own, its runs and a unit: %+v", c, checks[c])
		}
		names[c.String()] = true
	}
	for _, e := range Exemptions() {
		if names[e.String()] || e.Extent() == "" || e.Reason() == "" {
			t.Errorf("exemption %d needs a name of its own, an extent and a reason: %+v", e, exemptions[e])
		}
		names[e.String()] = true
	}
}

func TestExcusedOperationsAreNotJudged(t *testing.T) {
	var run, part Verdict
	part.Count(Sends, 3)
	part.Excuse(Sends, ExpiredProducer)
	part.Count(Swaps, 1)
	part.Excuse(Swaps, RepairedGap)
	run.Merge(part)
	var sum Counts
	sum.Add(run.Counts())
	sum.Add(run.Counts())
	if got := sum.Checks["sends"]; got != (Share{Judged: 4, Excused: 2}) || got.Percent() != 66.66 || sum.Exemptions["expired-producer"] != 2 {
		t.Errorf("two runs sum to %+v", sum)
	}
	if sum.Used(Sends, ExpiredProducer) != 2 || sum.Used(Swaps, ExpiredProducer) != 0 {
		t.Errorf("the uses by check are %v", sum.Uses)
	}
	earlier := run
	run.Excuse(Sends, ExpiredProducer)
	if earlier.Counts().Exemptions["expired-producer"] != 1 {
		t.Error("a copy of a tally changes with the original")
	}
	if idle := sum.Idle(AllRuns); slices.Contains(idle, Sends) || !slices.Contains(idle, Swaps) || !slices.Contains(idle, Directories) {
		t.Errorf("idle checks: %v", idle)
	}
}
