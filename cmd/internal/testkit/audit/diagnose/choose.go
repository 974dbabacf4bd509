package diagnose

import (
	"cmp"
	"slices"
	"strings"
)

// Choose returns the first diagnosis with the most frequent cause, and how many have that cause.
//
// A failed send wins over an unknown cause. After one refusal, librdkafka also fails the topic's queued records, and
// no broker sees those.
func Choose(all []Diagnosis) (Diagnosis, int) {
	votes := map[string]int{}
	for _, d := range all {
		votes[d.Cause]++
	}
	chosen := slices.MaxFunc(all, func(a, b Diagnosis) int { return cmp.Compare(votes[a.Cause], votes[b.Cause]) })
	failed := slices.IndexFunc(all, func(d Diagnosis) bool { return d.Cause == ignoredFailure })
	if failed >= 0 && strings.HasPrefix(chosen.Cause, Unknown) {
		chosen = all[failed]
	}
	return chosen, votes[chosen.Cause]
}
