package shrink

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"seedlog/scenarios"
)

// simulate fails if kill#7 and kill#31 happen and client3 takes a step at second 63. A client takes
// one step a second, up to that one.
func simulate(c *scenarios.Reduction) (Run, bool) {
	r, causes := Run{Length: c.Length}, 0
	for _, p := range c.Parts {
		u := scenarios.Usage{Part: p, Count: 1}
		if p.Kind == scenarios.ClientPart {
			first := int((p.From + time.Second - 1) / time.Second)
			u.Count = min(cmp.Or(p.Limit, 64), 64-first)
			u.Ops, u.Last = u.Count, time.Duration(first+u.Count-1)*time.Second
		}
		if p.Name == "kill#7" || p.Name == "kill#31" || p.Name == "client3" && u.Last == 63*time.Second {
			causes++
		}
		r.Parts = append(r.Parts, u)
	}
	return r, causes == 3
}

func wholeRun() Run {
	c := &scenarios.Reduction{Length: time.Minute}
	for i := range 40 {
		c.Parts = append(c.Parts, scenarios.Part{Kind: scenarios.FaultPart, Name: fmt.Sprint("kill#", i)}, scenarios.Part{Kind: scenarios.ClientPart, Name: fmt.Sprint("client", i)})
	}
	r, _ := simulate(c)
	return r
}

func TestMinimizeKeepsOnlyTheCauses(t *testing.T) {
	for _, needsVariant := range []bool{false, true} {
		best := Minimize(wholeRun(), func(c *scenarios.Reduction) (Run, bool) {
			r, fails := simulate(c)
			return r, fails && (!needsVariant || c.Variant > 0)
		}, func() bool { return false })
		if _, fails := simulate(best.Reduction); !fails || best.Size() != (Size{Faults: 2, Clients: 1, Ops: 1}) {
			t.Errorf("needsVariant=%v: fails=%v with %+v", needsVariant, fails, best.Parts)
		}
	}
}

func TestMinimizeStopsWhenTheBudgetIsSpent(t *testing.T) {
	runs := 0
	best := Minimize(wholeRun(), func(*scenarios.Reduction) (Run, bool) {
		runs++
		return Run{}, false
	}, func() bool { return runs >= 5 })
	if runs != 5 || best.Reduction != nil {
		t.Errorf("%d runs gave %+v, want 5 runs and the whole seed", runs, best.Reduction)
	}
}
