package controller

import "slices"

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
