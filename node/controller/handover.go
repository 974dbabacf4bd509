package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/partition"
)

// wantsHandOver reports whether the leader asks to be replaced, because its disk is full or its
// log is damaged.
func wantsHandOver(x *kmsg.AlterPartitionRequestTopicPartition) (wants bool) {
	x.UnknownTags.Each(func(tag uint32, _ []byte) { wants = wants || tag == partition.HandOverTag })
	return wants
}

// handOver elects the next in-sync replica after the leader in the replica list, wrapping around, so that
// repeated hand-overs reach every replica. If there is no other in-sync replica, the leader does not change.
func (c *change) handOver() {
	at := slices.Index(c.replicas, c.partition.Leader)
	for i := 1; i < len(c.replicas); i++ {
		next := c.replicas[(at+i)%len(c.replicas)]
		if c.mayBeElected(next) && !slices.Contains(c.removing, next) {
			c.acceptable = func(b int32) bool { return b == next }
			return
		}
	}
}
