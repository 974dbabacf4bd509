package quorum_test

import (
	"testing"
	"time"

	"seedlog/sim/sched"
)

func TestAStallOfAllVotersCausesNoElection(t *testing.T) {
	const stall = 10 * time.Second
	for name, begin := range map[string]func(c *cluster, m *member){
		"disk": func(_ *cluster, m *member) { m.disk.StallFor(stall) },
		"process": func(c *cluster, m *member) {
			m.inc.rt.Pause()
			c.s.At(c.s.Now().Add(stall), m.inc.rt.Resume)
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(3) {
				c := newCluster(t, seed, 3, sched.Calm())
				c.up(3)
				c.moreAcked(5)
				elections := len(c.leaders)
				for _, m := range c.members {
					begin(c, m)
				}
				c.pass(stall)
				c.moreAcked(20)
				if len(c.leaders) != elections {
					t.Errorf("seed %d: leaders by epoch: %v", seed, c.leaders)
				}
			}
		})
	}
}
