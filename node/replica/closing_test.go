package replica

import "testing"

// A closed replica has not fenced its log, which still writes the batches that it staged as leader.
func TestAClosedReplicaEntersNoLaterEpoch(t *testing.T) {
	inCluster(t, 2, nil, func(c *cluster) {
		k := c.create(1, 1, 2)
		c.hear()
		p, followed := c.part(1, k), c.happened("follower-began")
		p.close()
		c.elect(k, 2, 1, 2)
		c.hear(1)
		expect("replicas that began to follow", c.happened("follower-began"), followed)
	})
}
