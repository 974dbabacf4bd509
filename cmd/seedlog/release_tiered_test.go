package main

import (
	"testing"

	"seedlog/cmd/internal/admin/cluster"
)

// The archive's topic has the offsets 5 to 29, all of them only in the object store, and the record at offset n has
// the value n. A group has committed offset 15.
func testTieredRelease(t *testing.T, folder string) {
	for _, restores := range []bool{false, true} {
		bucket := t.TempDir()
		d := prepareDev(t, append(tieredSettings(bucket), "offsets.retention.minutes=52560000"))
		unpack(t, folder+"tiered.zip", "bucket", bucket)
		if restores {
			d.restoreWhole()
		} else {
			unpack(t, folder+"tiered.zip", "data", d.node(1).Data())
		}
		d.resume()

		d.must(numbers(30, 39), "produce", "orders")
		d.await("uploaded", func(cluster.Health) bool {
			report, _ := d.restoreNode(1, "--dry-run")
			return len(report.Partitions) == 1 && report.Partitions[0].End == 40
		})
		if got := d.must("", "consume", "orders", "-o", "start", "-e"); got != numbers(5, 39) {
			t.Errorf("restored %v: the topic has %q", restores, got)
		}
		if got := d.must("", "consume", "orders", "-g", "billing", "-n", "25"); got != numbers(15, 39) {
			t.Errorf("restored %v: the group reads %q", restores, got)
		}
	}
}
