package results

import (
	"fmt"

	"seedlog/cmd/internal/junit"
)

// junit returns the results of s as JUnit XML. A Shard is the part of a campaign's seeds that one job runs.
// The first test case reports whether the job finished, and there is one more for each [Group] of failures.
func (s *Shard) junit() ([]byte, error) {
	cases := []junit.Case{{Name: "runs to its end", Duration: s.Elapsed}}
	if !s.Finished {
		cases[0].Error = &junit.Problem{Message: fmt.Sprintf("unfinished after %d runs", s.Totals.Runs)}
	}
	for _, g := range s.Groups {
		failure := &junit.Problem{Message: fmt.Sprintf("%d of %d runs", g.Count, s.Totals.Runs), Details: g.Report}
		cases = append(cases, junit.Case{Name: g.Signature, Failure: failure})
	}
	return junit.Marshal("campaign."+s.Plan.Name(), cases)
}
