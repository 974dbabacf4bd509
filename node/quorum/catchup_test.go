package quorum_test

import (
	"testing"
	"time"

	"seedlog/sim/sched"
)

// A paused leader does not know that it was deposed. A voter that elected the successor and then lost its disk
// must not give the old leader a majority.
func TestAnEmptiedVoterDoesNotCommitForADeposedLeader(t *testing.T) {
	c := newCluster(t, 1, 3, sched.Calm())
	c.static = true
	c.up(3)
	c.moreAcked(5)
	deposed := c.leader()
	c.isolate(deposed)
	c.pass(100 * time.Millisecond)
	deposed.inc.rt.Pause()
	c.moreAcked(10)
	successor := c.leader()
	emptied := c.members[6-deposed.id-successor.id-1]
	successor.kill(true)
	emptied.kill(true)
	emptied.disk.Wipe()
	c.format(emptied, 3)
	c.pass(time.Minute)
	c.net.HealAll()
	committed := deposed.inc.log.LogEndOffset()
	emptied.boot()
	deposed.inc.rt.Resume()
	c.pass(20 * time.Second)
	if got := deposed.inc.host.HighWatermark(); got > committed || c.leader() != nil {
		t.Fatalf("committed up to %d, from %d\n%s", got, committed, c.describe())
	}
	successor.boot()
	c.converge()
}

func TestAMajorityOfNewVotersFormsACluster(t *testing.T) {
	for _, static := range []bool{false, true} {
		c := newCluster(t, 1, 3, sched.Calm())
		c.static = static
		for _, m := range c.members {
			c.format(m, 3)
		}
		c.members[0].boot()
		c.members[1].boot()
		c.moreAcked(5)
		c.members[2].boot()
		c.converge()
		c.leader().kill(true)
		c.moreAcked(5)
	}
}
