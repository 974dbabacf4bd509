package oracle

import (
	"seedlog/checker"
	"seedlog/checker/linear"
)

// Linearization returns porcupine's HTML view of the first linearizability violation, or "".
func (r *Oracle) Linearization() (string, error) {
	for _, v := range r.Verdict.Violations {
		if v.Invariant == checker.Linearizable {
			_, topics, offsets, _ := r.Rec.Take()
			return linear.Visualize(v.Where, topics, linear.WithLosses(offsets, r.GroupLosses), nil)
		}
	}
	return "", nil
}
