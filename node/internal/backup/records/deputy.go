package records

// This file hands the coordination to another broker while the bucket.Writer cannot use the store.

import (
	"time"

	"seedlog/clock/task"
	"seedlog/node/internal/bucket"
	"seedlog/node/internal/failure/stuck"
)

// candidates is how many brokers one call of handOver asks.
const candidates = 3

// handOver appoints a deputy if this broker cannot write to the store but another can. It returns when this broker
// should try again itself.
func (c *Coordinator) handOver(t *task.T) {
	others := c.env.otherBrokers()
	if len(others) == 0 {
		return
	}
	cause := c.duty.probe(t, t.Now().Add(stepTimeout))
	if cause == nil { // this broker may have no further upload that would find that out
		c.agent.store.failing.Store(false)
	}
	for i := 0; cause != nil && i < min(candidates, len(others)); i++ {
		deputy := others[c.asked%len(others)]
		c.asked++
		if c.appoint(t, deputy, lease.In(t.Runtime())) {
			c.superviseDeputy(t, backupHandedOver{deputy, cause})
			return
		}
	}
}

// superviseDeputy renews an appointment until the deputy fails or this broker can use the store again.
func (c *Coordinator) superviseDeputy(t *task.T, e backupHandedOver) {
	c.resign(t)
	c.duty.deputy.Store(&e.deputy)
	stuck.Pass(c.env.Events, e)
	stuck.Hold(c.env.Events, e)
	for probeAt := t.Now().Add(2 * c.env.interval()); t.Sleep(t.Now().Add(checkEvery)); {
		if t.Now() >= probeAt {
			probeAt = t.Now().Add(c.env.interval())
			if c.duty.probe(t, t.Now().Add(stepTimeout)) == nil {
				break
			}
		}
		if !c.env.Enabled() || bucket.Writer(c.env.Image()) != c.env.Self || !c.appoint(t, e.deputy, lease.In(t.Runtime())) {
			break
		}
	}
	c.appoint(t, e.deputy, 0)
	c.duty.deputy.Store(nil)
	stuck.Resolve(c.env.Events, e)
}

// appoint asks a broker to coordinate for the given time, and reports whether it does.
func (c *Coordinator) appoint(t *task.T, broker int32, length time.Duration) bool {
	_, err := c.agent.call(t, broker, request{step: stepAppoint, coordinator: c.env.Self, limitMs: length.Milliseconds()})
	return err == nil
}
