package expect

import (
	"fmt"
	"slices"
	"testing"

	"seedlog/cmd/seedlogtest"
)

// Service calls [seedlogtest.Cluster.RunService] with the seed.
type Service func(cluster *seedlogtest.Cluster, seed int) error

// ServiceBug checks that the buggy service gets a finding of the given kind on one of five seeds, and that the fixed
// service passes two. SEEDS overrides both numbers, up to 100.
func ServiceBug(t *testing.T, kind seedlogtest.FindingKind, buggy, fixed Service, expectation seedlogtest.Option) {
	t.Run("buggy", func(t *testing.T) {
		findings, _ := runSeeds(t, 5, buggy, expectation)
		if !slices.ContainsFunc(findings, func(f seedlogtest.Finding) bool { return f.Kind == kind }) {
			t.Errorf("no seed gave a finding %s", kind)
		}
	})
	t.Run("fixed", func(t *testing.T) {
		if _, failed := runSeeds(t, 2, fixed, expectation); len(failed) > 0 {
			t.Errorf("the seeds %v failed", failed)
		}
	})
}

// runSeeds prints each verdict as `seedlog test` does, because the table of bugs reads the output of both.
func runSeeds(t *testing.T, usualSeeds int, service Service, expectation seedlogtest.Option) (findings []seedlogtest.Finding, failed []int) {
	first := fromEnvironment(t, "FIRST_SEED", 0)
	seeds := min(fromEnvironment(t, "SEEDS", usualSeeds), 100)
	for seed := first; seed < first+seeds; seed++ {
		InCluster(t, func(t *testing.T, cluster *seedlogtest.Cluster) {
			err := service(cluster, seed)
			report := cluster.Report()
			verdict := "passed"
			for _, finding := range report {
				fmt.Fprintln(t.Output(), "report:", finding)
			}
			if err != nil || len(report) > 0 {
				findings = append(findings, report...)
				failed = append(failed, seed)
				verdict = fmt.Sprintf("FAILED: findings: %d, error: %v", len(report), err)
			}
			fmt.Fprintf(t.Output(), "seed %d: %s\n", seed, verdict)
		}, expectation, seedlogtest.Setting("num.partitions", "3"))
	}
	return findings, failed
}
