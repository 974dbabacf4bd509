package console

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// chartSize is the width and height of a chart's SVG viewBox, which the browser stretches.
const chartSize = 1000

// chart plots lag over time. A sample whose lag could not be read leaves a gap.
type chart struct {
	Latest sample
	// Stale means that the latest sample is old enough for a page to show its age.
	Stale bool
	// Line and Area are SVG paths.
	Line, Area string
	// Levels labels the vertical axis from the top, and Times the horizontal axis from the left.
	Levels []int64
	Times  []time.Time
}

// newChart returns nil if there are no samples.
func newChart(samples []sample) *chart {
	if len(samples) == 0 {
		return nil
	}
	latest := samples[len(samples)-1]
	highest := int64(0)
	for _, s := range samples {
		highest = max(highest, s.Lag.Sum)
	}
	half := roundUp(highest/2 + 1)
	axis := newTimeAxis(samples[0].At, latest.At)
	var line, area, points strings.Builder
	left := 0
	plotted := func(i int) bool {
		return i < len(samples) && samples[i].Lag.Known > 0 && samples[i].Lag.Missing == samples[i].Uncommitted
	}
	for i, s := range samples {
		if !plotted(i) {
			continue
		}
		x := int(chartSize * axis.place(s.At))
		if points.Len() == 0 {
			left = x
		}
		fmt.Fprintf(&points, "%d,%d ", x, chartSize-int(chartSize/2*float64(s.Lag.Sum)/float64(half)))
		if !plotted(i + 1) {
			fmt.Fprintf(&line, "M%sh0", &points) // the empty segment makes a single sample visible as a dot
			fmt.Fprintf(&area, "M%sV%dH%dZ", &points, chartSize, left)
			points.Reset()
		}
	}
	return &chart{latest, time.Since(latest.At) > 3*sampleEvery, line.String(), area.String(), []int64{2 * half, half, 0}, axis.labels()}
}

// roundUp rounds a positive number up to one significant digit.
func roundUp(n int64) int64 {
	unit := int64(math.Pow10(int(math.Log10(float64(n)))))
	return (n + unit - 1) / unit * unit
}

// timeAxis is a horizontal axis that covers at least ten seconds.
type timeAxis struct {
	from   time.Time
	length time.Duration
}

func newTimeAxis(first, last time.Time) timeAxis {
	length := max(last.Sub(first), 10*time.Second)
	return timeAxis{last.Add(-length), length}
}

// place returns 0 for the start of the axis, and 1 for its end.
func (a timeAxis) place(t time.Time) float64 { return float64(t.Sub(a.from)) / float64(a.length) }

func (a timeAxis) labels() []time.Time {
	return []time.Time{a.from, a.from.Add(a.length / 2), a.from.Add(a.length)}
}
