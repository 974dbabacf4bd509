package harness

import (
	"testing"

	"seedlog/checker/cluster"
	"seedlog/sim/sched"
	"seedlog/sim/simdisk"
)

// Broker 1 has a new disk. Broker 2 has an empty log, and broker 3 has one that is empty or has a record.
func TestTheOperatorGivesAPartitionUpOnlyIfNoReplicaHasARecord(t *testing.T) {
	const segment = "/data/t-0/00000000000000000000.log"
	for content, want := range map[string]bool{"": true, "a batch": false} {
		Execute(Scenario{Name: "empty replicas", Run: func(r *Run) {
			r.UseBlackBox()
			for _, name := range []string{"b1", "b2", "b3"} {
				r.addServer(name, simdisk.Config{}, sched.ClockParams{}).Recovery.LogDirs = []string{"/data"}
			}
			r.Servers[1].Disk.WriteFile(segment, nil)
			r.Servers[2].Disk.WriteFile(segment, []byte(content))

			c := &Cluster{r: r}
			if got := c.allReplicasEmpty(&cluster.Partition{Topic: "t", Replicas: []int32{1, 2, 3}}); got != want {
				t.Errorf("broker 3 has %q: got %t, want %t", content, got, want)
			}
		}}, Options{Seed: 1}, false)
	}
}
