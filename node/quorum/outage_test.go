package quorum_test

import (
	"math"
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/node/quorum"
	"seedlog/sim/sched"
)

// Any follower may be the next controller, so it must learn of an outage even if it started afterwards.
func TestAFollowerLearnsWhetherItsLeaderHasSettledAnOutage(t *testing.T) {
	c := newCluster(t, 5, 3, sched.Calm())
	c.up(3)
	c.moreAcked(10)
	leader := c.leader()
	follower := c.members[0]
	if follower == leader {
		follower = c.members[1]
	}
	_, epoch := leader.inc.host.Leader()
	expect := func(when string, want quorum.Outage) {
		t.Helper()
		c.pass(2 * time.Second)
		c.runOn(follower, func(tk *task.T, h *quorum.Host) {
			if got := h.Outage(tk.Now()); got != want {
				t.Errorf("%s: the follower knows %d, not %d", when, got, want)
			}
		})
	}
	settle := func(epoch int32, below int64) {
		c.runOn(leader, func(tk *task.T, h *quorum.Host) {
			h.SettleOutage(quorum.Settlement{Epoch: epoch, Below: below, At: tk.Now()})
		})
	}
	restart := func() {
		follower.kill(false)
		follower.boot()
		c.converge()
	}

	restart()
	expect("at the beginning of a term", quorum.UnsettledOutage)
	settle(epoch-1, 0)
	expect("after a call from an earlier term", quorum.UnsettledOutage)
	settle(epoch, math.MaxInt64)
	expect("before the records are committed", quorum.UnsettledOutage)
	settle(epoch, leader.inc.host.HighWatermark())
	expect("after they are committed", quorum.NoOutage)
	restart()
	settle(epoch, 0)
	expect("after a restart of the follower", quorum.NoOutage)
	c.pass(3 * time.Second)
	expect("while the controller hangs", quorum.UnsettledOutage)
	c.isolate(follower)
	c.pass(5 * time.Second)
	expect("without a leader", quorum.InOutage)
}
