package replica

import (
	"testing"
	"time"

	"seedlog/node/meta"
)

func TestAFollowerEndsAPauseThatItsLeaderLacks(t *testing.T) {
	inCluster(t, 2, nil, func(c *cluster) {
		k := c.create(7, 1, 2)
		c.publish()
		asked := false
		c.proposalErrors = append(c.proposalErrors, func() error {
			asked = true
			return nil
		})
		for _, untilMs := range []int64{0, c.tk.UnixMilli() + 5000} {
			removals := meta.Removals{Pause: meta.CleanupPause{LengthMs: 5000, UntilMs: untilMs}}
			c.commit(&meta.NoOpRecord{Change: meta.RemovalsChange{TopicID: k.Topic, Removals: removals}})
			c.publish(2)
			c.sleep(2 * time.Second)
			expect("a request before the end", asked, false)
		}
		c.sleep(3 * time.Second)
		expect("a request after the end", asked, true)
	})
}
