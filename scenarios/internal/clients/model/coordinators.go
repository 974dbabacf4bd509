package model

import (
	"seedlog/node/coord"
	"seedlog/node/event"
	"seedlog/scenarios/internal/harness"
)

// coordinators knows which broker has loaded each partition of __consumer_offsets in the highest leader epoch.
type coordinators struct {
	partitions int32
	latest     map[int32]shardLoad
}

type shardLoad struct {
	epoch int32
	addr  string
}

// watchCoordinators follows the loads from now on.
func watchCoordinators(r *harness.Run) coordinators {
	c := coordinators{partitions: r.Config.OffsetsTopicPartitions, latest: map[int32]shardLoad{}}
	r.Observe(func(s *harness.Server, e event.Event) {
		if loaded, ok := e.(coord.ShardLoaded); ok && loaded.Epoch >= c.latest[loaded.Partition].epoch {
			c.latest[loaded.Partition] = shardLoad{epoch: loaded.Epoch, addr: s.Addr()}
		}
	})
	return c
}

// replaced reports whether another broker than the one at addr is known to have taken the group over.
func (c coordinators) replaced(group, addr string) bool {
	load, known := c.latest[coord.Partition(group, c.partitions)]
	return known && load.addr != addr
}
