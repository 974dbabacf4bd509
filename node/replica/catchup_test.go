package replica

import (
	"testing"
	"time"

	"seedlog/clock/task"
)

func TestAReplicaCatchesUpOnAConnectionOfItsOwn(t *testing.T) {
	inCluster(t, 2, map[string]string{"replica.fetch.max.bytes": "1"}, func(c *cluster) {
		inSync, behind := c.create(1, 1, 2), c.create(2, 1, 2)
		c.elect(behind, 1, 1)
		c.publish(1)
		c.produce(1, behind, 300)
		c.publish(2)

		f := c.part(2, behind).fetchedBy
		c.until("the copy has begun", func() bool { return c.part(2, behind).Log().LogEndOffset() > 0 })
		expect("the fetcher of the in-sync replicas has only them", f.find(inSync) != nil && f.find(behind) == nil, true)

		c.until("the replica has moved", func() bool { return f.find(behind) != nil && f.other.empty() })
		expect("its log end then", c.part(2, behind).Log().LogEndOffset(), int64(300))
		c.produce(1, behind, 3)
		c.caughtUp(behind, 1, 2)
		c.expectSameLogs(behind, 1, 2)
	})
}

func TestAFollowersReadersAreGoneOnlyIfRecordsStayUnread(t *testing.T) {
	inCluster(t, 1, nil, func(c *cluster) {
		var r followerReaders
		commitAfter := func(tk *task.T, d time.Duration) {
			tk.Sleep(tk.Now().Add(d))
			r.committed(tk.Runtime())
		}
		expect("the first read is news", r.read() && !r.read(), true)
		commitAfter(c.tk, 2*time.Minute)
		expect("readers of an idle partition", r.any(), true)
		commitAfter(c.tk, 2*time.Minute)
		expect("readers that have left records unread", r.any(), false)
	})
}
