package random

import "seedlog/scenarios/internal/harness"

// drawTiers enables tiered storage in a random quarter of the runs, and in every run for which [Tiered] has
// set r.Tiers.
func drawTiers(r *harness.Run) {
	if rng := r.Rand("tiering"); r.Profile.Draws(rng, harness.Tiering, 4) || r.Tiers != nil {
		r.Tiers = &harness.Tiers{Rand: rng, Alone: rng.IntN(3) == 0}
	}
}

// Tiered returns a variant of a random scenario in which tiered storage is enabled for every seed.
func Tiered(scenario func(*harness.Run)) func(*harness.Run) {
	return func(r *harness.Run) {
		r.Tiers = new(harness.Tiers)
		scenario(r)
	}
}
