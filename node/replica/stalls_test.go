package replica

import (
	"slices"
	"testing"
	"time"
)

func TestALeadersStallIsNotLagOfItsFollower(t *testing.T) {
	inCluster(t, 3, map[string]string{"replica.lag.time.max.ms": "10000"}, func(c *cluster) {
		waiting, silent := c.create(7, 1, 2), c.create(8, 1, 3)
		c.publish()
		c.produce(1, waiting, 3)
		c.produce(1, silent, 3)
		c.caughtUp(waiting, 1, 2)
		c.caughtUp(silent, 1, 3)
		isrAfter := func(d time.Duration, k Key, want ...int32) {
			t.Helper()
			c.tk.Sleep(c.tk.Now().Add(d))
			if got := c.image.Partition(k.Topic, 0).ISR; !slices.Equal(got, want) {
				t.Errorf("the ISR is %v, want %v", got, want)
			}
		}
		c.isolated[2], c.isolated[3] = true, true
		read := c.brokers[1].m.BeginFollowerRead(c.tk, 2)
		c.produce(1, waiting, 3)
		c.produce(1, silent, 3)
		isrAfter(20*time.Second, silent, 1)
		isrAfter(10*time.Second, waiting, 1, 2)
		read.End(c.tk)
		isrAfter(9*time.Second, waiting, 1, 2)
		isrAfter(10*time.Second, waiting, 1)
	})
}
