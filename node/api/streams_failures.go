package api

import (
	"seedlog/clock"
	"seedlog/clock/task"
)

const creationFailuresMax = 1000

// creationFailures remembers why the internal topics of streams groups could not be created, keyed by the
// first missing topic. It is cleared when full, which only makes each group retry the creation early.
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
