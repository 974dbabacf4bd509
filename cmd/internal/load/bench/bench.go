// Package bench holds the benchmark commands.
package bench

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"seedlog/cmd/internal/cli"
)

// Command returns `seedlog bench`.
func Command() *cobra.Command {
	return cli.Family("bench", "Measure this machine, and a broker on it",
		benchLimitsCommand(), benchClusterCommand(), benchProduceCommand(), benchConsumeCommand(), benchReplayCommand(), benchTxnCommand())
}

// series holds one measurement for each repetition of a benchmark.
type series []float64

func (s series) sorted() series { return slices.Sorted(slices.Values(s)) }

// quantile returns the q-quantile, or 0 for an empty series.
func (s series) quantile(q float64) float64 {
	if len(s) == 0 {
		return 0
	}
	o := s.sorted()
	return o[min(int(q*float64(len(o))), len(o)-1)]
}

func (s series) median() float64 { return s.quantile(0.5) }
func (s series) min() float64    { return s.quantile(0) }
func (s series) max() float64    { return s.quantile(1) }

// dividedBy returns the ratios s[i]/o[i].
func (s series) dividedBy(o series) series {
	r := make(series, min(len(s), len(o)))
	for i := range r {
		r[i] = s[i] / o[i]
	}
	return r
}

// spread formats the median, followed by the minimum and maximum in parentheses.
func spread(s series, digits int) string {
	if s.max() < 10 {
		digits = 2
	}
	return fmt.Sprintf("%.*f (%.*f–%.*f)", digits, s.median(), digits, s.min(), digits, s.max())
}
