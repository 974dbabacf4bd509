package main

import "slices"

// tolerance is how much a measure may rise and still count as level: by a factor, or by an amount if that is more.
type tolerance struct{ factor, amount float64 }

var (
	heap    = tolerance{1.05, 0.25}
	count   = tolerance{1.1, 10}
	disk    = tolerance{1.1, 1}
	latency = tolerance{2, 2}
)

// reading is the value of one measure. All samples have the same measures in the same order.
type reading struct {
	name      string
	value     float64
	tolerance tolerance
}

// trend compares the medians of a measure in the middle and the last third of a run. The first third is the warm-up.
type trend struct {
	name          string
	before, after float64
	grows         bool
}

func compareThirds(samples [][]reading) (trends []trend) {
	third := len(samples) / 3
	middle, last := samples[len(samples)-2*third:len(samples)-third], samples[len(samples)-third:]
	for i, r := range samples[0] {
		before, after := median(middle, i), median(last, i)
		trends = append(trends, trend{r.name, before, after, after > max(before*r.tolerance.factor, before+r.tolerance.amount)})
	}
	return trends
}

func median(samples [][]reading, measure int) float64 {
	var values []float64
	for _, s := range samples {
		values = append(values, s[measure].value)
	}
	slices.Sort(values)
	return values[len(values)/2]
}
