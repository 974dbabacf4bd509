package random

import (
	"seedlog/scenarios/internal/harness"
	"seedlog/scenarios/internal/random/backups"
)

// Backup runs applications on a cluster with a continuous backup, and restores that backup at random times.
func Backup(r *harness.Run) {
	rng := r.Rand("backup")
	boundNoise(r)
	instrument(r)
	drawContractSettings(r, rng)
	scenario := backups.Configure(r, rng)
	r.UseBlackBox()
	r.BeginSetup()
	if r.StartCluster(drawContractShape(rng, 3+rng.IntN(4)/3)) {
		r.Description += "; " + r.Cluster.Text + "; " + knobText(r)
		scenario.Run()
	}
	r.CollectClientFailures()
}
