package replica

import (
	"testing"

	"seedlog/node/meta"
	"seedlog/storage"
)

func TestFormerReplicaIsDeletedOnlyIfItIsRedundant(t *testing.T) {
	for _, x := range []struct {
		name   string
		edit   func(*meta.PartitionChangeRecord)
		strays int
	}{
		{"a finished move", func(*meta.PartitionChangeRecord) {}, 0},
		{"an unclean election", func(r *meta.PartitionChangeRecord) { r.LeaderRecoveryState = 1 }, 1},
		{"a replica out of sync", func(r *meta.PartitionChangeRecord) { r.ISR = []int32{1} }, 1},
		{"no leader", func(r *meta.PartitionChangeRecord) { r.Leader = meta.NoLeader }, 1},
		{"one replica left", func(r *meta.PartitionChangeRecord) { r.Replicas, r.ISR = []int32{1}, []int32{1} }, 1},
	} {
		inCluster(t, 3, nil, func(c *cluster) {
			k := c.create(1, 1, 3)
			c.publish()
			c.produce(1, k, 3)
			c.caughtUp(k, 1, 3)
			c.stop(3)
			change := meta.NewPartitionChange(k.Topic, k.Partition)
			change.Leader = 1
			change.Replicas = []int32{1, 2}
			change.ISR = []int32{1, 2}
			x.edit(change)
			c.commit(change)
			c.start(3)
			inventory := storage.NewInventory(c.brokers[3].dir)
			check(inventory.Scan(c.tk, true))
			expect("strays after "+x.name, len(inventory.Items()), x.strays)
			expect("logs after "+x.name, len(c.brokers[3].dir.Logs()), 0)
		})
	}
}
