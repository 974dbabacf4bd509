package model

import (
	"testing"

	"seedlog/sim/trace"
)

func TestCasesUseEverySubsetOfTheActions(t *testing.T) {
	subsets := map[[3]bool]bool{}
	r := Model{Cases: 300, Run: func(t *T) {
		var ran [3]bool
		use := func(i int) Action { return Action{Weight: 1, Do: func() { ran[i] = true }} }
		t.Repeat(500, map[string]Action{"a": use(0), "b": use(1), "c": use(2)}, nil)
		if (t.Enabled("a") && !ran[0]) || (!t.Enabled("a") && t.Sometimes(1, "a")) {
			t.Fatalf("the case has changed its mind about an action")
		}
		subsets[ran] = true
	}}.Execute(1, new(trace.Log), nil)
	if r.Failure != "" || len(subsets) != 7 || subsets[[3]bool{}] {
		t.Errorf("the cases ran %v, want the 7 subsets that are not empty. %s", subsets, r.Failure)
	}
}
