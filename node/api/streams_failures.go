package api

import (
	"seedlog/clock"
	"seedlog/clock/task"
)

const creationFailuresMax = 1000

// creationFailures remembers why the internal topics of streams groups could not be created, and when to try
// again. The key is a group's first missing topic. The map is cleared when it is full, which only makes the
// groups retry sooner.
type creationFailures struct {
	mu      task.Mutex
	byTopic map[string]creationFailure
}

type creationFailure struct {
	why   string
	until clock.Instant
}

func (c *creationFailures) find(topic string, now clock.Instant) (why string, pausing bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f, found := c.byTopic[topic]
	return f.why, found && now < f.until
}

func (c *creationFailures) add(topic, why string, until clock.Instant) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byTopic == nil || len(c.byTopic) >= creationFailuresMax {
		c.byTopic = map[string]creationFailure{}
	}
	c.byTopic[topic] = creationFailure{why, until}
}
