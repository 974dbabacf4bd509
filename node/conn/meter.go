package conn

import (
	"time"

	"seedlog/clock/task"
)

// Meter measures requests. It is on the data path, so it must neither wait nor allocate.
type Meter interface {
	// RequestDone records a finished request. The duration runs from the arrival of the whole request until its
	// response was written.
	RequestDone(key int16, took time.Duration, requestBytes, responseBytes int64)
}

func (c *Conn) measureBatch(t *task.T) {
	meter := c.s.cfg.Meter
	if meter == nil {
		return
	}
	now := t.Now()
	for _, r := range c.batch {
		sent := 0
		for _, p := range r.parts {
			sent += partLen(p)
		}
		meter.RequestDone(r.req.Key, now.Sub(r.req.Received), r.cost, int64(sent))
	}
}
