package results

import (
	"math"
	"testing"

	"seedlog/scenarios"
)

func TestEveryShardGivesEachRandomScenarioItsShare(t *testing.T) {
	for _, shards := range []uint64{1, 4, 8, 100} {
		runs := map[string]float64{}
		for n := range uint64(500_000) {
			runs[ResolveMix(Mix, 2026122800000+n*shards)]++
		}
		var spent, shares float64
		for _, p := range mixParts {
			spent, shares = spent+runs[p.Scenario]*p.CostMs, shares+p.Share
		}
		for _, p := range mixParts {
			if !scenarios.IsRandom(p.Scenario) {
				t.Errorf("%s is not a random scenario", p.Scenario)
			}
			if got := runs[p.Scenario] * p.CostMs / spent * shares; !(math.Abs(got-p.Share) < p.Share/10) {
				t.Errorf("in one of %d shards, %s has a share of %.2f, want %v", shards, p.Scenario, got, p.Share)
			}
		}
	}
}
