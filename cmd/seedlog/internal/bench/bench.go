// Package bench holds the benchmark commands.
package bench

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"seedlog/cmd/seedlog/internal/cli"
)

// Command returns `seedlog bench`.
func Command() *cobra.Command {
	return cli.Family("bench", "Measure this machine, and a broker on it",
		benchLimitsCommand(), benchClusterCommand(), benchProduceCommand(), benchConsumeCommand(), benchReplayCommand(), benchTxnCommand())
}

// series is what was measured, round by round.
type series []float64

func (s series) sorted() series { return slices.Sorted(slices.Values(s)) }

// at is the value below which the share q of all lies; 0 if there is none.
func (s series) at(q float64) float64 {
	if len(s) == 0 {
		return 0
	}
	o := s.sorted()
	return o[min(int(q*float64(len(o))), len(o)-1)]
}

func (s series) median() float64 { return s.at(0.5) }
func (s series) min() float64    { return s.at(0) }
func (s series) max() float64    { return s.at(1) }

// over is the ratio to another series measured in the same rounds.
func (s series) over(o series) series {
	r := make(series, min(len(s), len(o)))
	for i := range r {
		r[i] = s[i] / o[i]
	}
	return r
}

// spread is the median and, in parentheses, the least and the greatest.
func spread(s series, digits int) string {
	if s.max() < 10 {
		digits = 2
	}
	return fmt.Sprintf("%.*f (%.*f–%.*f)", digits, s.median(), digits, s.min(), digits, s.max())
}
