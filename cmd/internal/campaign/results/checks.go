package results

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"seedlog/checker"
	"seedlog/scenarios"
)

// minRunsForIdle is the number of runs of a random scenario after which even the rarest check should have
// applied at least once.
const minRunsForIdle = 1000

// runsOf maps a scenario to the checks that a long campaign of it must exercise.
var runsOf = map[string]checker.Runs{
	scenarios.Swarm:    checker.SingleRuns,
	scenarios.Cluster:  checker.ClusterRuns,
	Mix:                checker.ProfileRuns,
	scenarios.Contract: checker.ContractRuns,
	scenarios.Mistakes: checker.ContractRuns,
}

// IdleChecks lists the checks that never had anything to verify, although s has run enough seeds. It returns
// nil if the runs were shortened or had an injected bug (a mutant), because unused checks are normal then.
func (s *Shard) IdleChecks() []checker.Check {
	p := s.Plan
	if p.Ops != 0 || p.Mutant != "" || s.Totals.Runs < minRunsForIdle*len(p.Scenarios) {
		return nil
	}
	if slices.Contains(p.Scenarios, Mix) && s.Totals.Scenarios[scenarios.Cluster].Runs < minRunsForIdle {
		return nil
	}
	var runs checker.Runs
	for _, name := range slices.Concat(p.Scenarios, p.Expanded()) {
		runs |= runsOf[name]
	}
	return s.Totals.Counts.Idle(runs)
}

// CheckRow is one row of the campaign's report on checks: a check, with the counts of the operations that it
// verified or skipped.
type CheckRow struct {
	checker.Check
	checker.Share
	// ExcusedBy lists the reasons for which the check skipped operations ([checker.Exemption]), with their counts,
	// the most frequent first.
	ExcusedBy string
}

// CheckRows lists the checks that applied to at least one operation. They are sorted by the percentage of
// operations that they verified rather than exempted, lowest first.
func (t Totals) CheckRows() (rows []CheckRow) {
	for _, c := range checker.Checks() {
		if share, ok := t.Counts.Checks[c.String()]; ok {
			rows = append(rows, CheckRow{c, share, t.excusedBy(c)})
		}
	}
	slices.SortStableFunc(rows, func(a, b CheckRow) int { return cmp.Compare(a.Percent(), b.Percent()) })
	return rows
}

func (t Totals) excusedBy(c checker.Check) string {
	used := slices.DeleteFunc(checker.Exemptions(), func(e checker.Exemption) bool { return t.Counts.Used(c, e) == 0 })
	slices.SortStableFunc(used, func(a, b checker.Exemption) int { return cmp.Compare(t.Counts.Used(c, b), t.Counts.Used(c, a)) })
	var list []string
	for _, e := range used {
		list = append(list, fmt.Sprintf("%v %d", e, t.Counts.Used(c, e)))
	}
	return strings.Join(list, ", ")
}

// ExemptionRow is an exemption with the number of its uses.
type ExemptionRow struct {
	checker.Exemption
	Used int64
}

// ExemptionRows lists all exemptions, the most used first.
func (t Totals) ExemptionRows() (rows []ExemptionRow) {
	for _, e := range checker.Exemptions() {
		rows = append(rows, ExemptionRow{e, t.Counts.Exemptions[e.String()]})
	}
	slices.SortStableFunc(rows, func(a, b ExemptionRow) int { return cmp.Compare(b.Used, a.Used) })
	return rows
}
