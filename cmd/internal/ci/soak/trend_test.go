package main

import "testing"

func TestOnlyLastingGrowthFailsARun(t *testing.T) {
	for _, c := range []struct {
		name  string
		at    func(minute int) int
		grows bool
	}{
		{"constant", func(int) int { return 200 }, false},
		{"warm-up", func(m int) int { return 10 * min(m, 20) }, false},
		{"sawtooth", func(m int) int { return 200 + 50*(m%5) }, false},
		{"late spike", func(m int) int { return 200 + 5000*(m/58) }, false},
		{"a few more of few", func(m int) int { return 10 + m/10 }, false},
		{"leak", func(m int) int { return 200 + 2*m }, true},
		{"leak under a sawtooth", func(m int) int { return 200 + 50*(m%5) + 3*m }, true},
		{"late leak", func(m int) int { return 200 + 5*max(m-40, 0) }, true},
	} {
		var samples [][]reading
		for minute := range 60 {
			samples = append(samples, []reading{{c.name, float64(c.at(minute)), count}})
		}
		if got := compareThirds(samples)[0]; got.grows != c.grows {
			t.Errorf("%+v, want grows=%v", got, c.grows)
		}
	}
}
