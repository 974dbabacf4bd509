package scaling

import (
	"testing"
	"time"

	"seedlog/node/event"
	"seedlog/sim"
)

func TestASmallTopicDoesNotWaitForTheLogsOfALargeOne(t *testing.T) {
	const large = 1000
	c := newCluster(t, size{partitions: 1, segments: 1, groups: 1, offsets: 1, producers: 1})
	defer c.world.Close()
	clear(c.events)
	slow := true
	c.world.OnEvent(func(m *sim.Machine, e event.Event) {
		if slow && e.Name() == "log-created" {
			m.Disk.StallFor(100 * time.Millisecond)
		}
	})
	c.must(createTopic("large", large))
	c.must(createTopic("next", 1))
	c.fill("next", 1, 1)
	if n := c.events["log-created"]; n == 0 || n >= 2*large {
		t.Fatalf("the small topic took a record after %d logs were created, of %d", n, 2*large+2)
	}
	slow = false
	c.start(nil)
	if created, missing := c.events["log-created"], c.events["replica-missing"]; created != 2*large+2 || missing > 0 {
		t.Errorf("after a clean restart, %d logs of %d were created and %d replicas were missing", created, 2*large+2, missing)
	}
}
