package peer

// This file decides when an exchange has taken too long. The package comment has the overview.

import (
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

// AllowSlowTransfers makes the deadlines of all later calls measure silence. A call still fails if no byte of its response
// has arrived by its deadline. But whenever a part of a message gets through, the call has its whole time again.
//
// progress may be nil. The receiving task calls it whenever it has read a part of a response and must wait for more.
// AllowSlowTransfers must not be called while another call is in progress.
func (c *Client) AllowSlowTransfers(progress func(*task.T)) {
	c.slowTransfers = true
	c.progress = progress
}

// Received returns how many bytes of responses the client has read. Only the receiving task may call it.
func (c *Client) Received() int64 { return c.received }

// deadline is when an exchange fails.
type deadline struct {
	at clock.Instant
	// silence is how much time the exchange has after each progress. It is 0 if the deadline covers the whole exchange.
	silence time.Duration
}

// deadlineOf returns the deadline of a call that begins now.
func (c *Client) deadlineOf(t *task.T, until clock.Instant) deadline {
	d := deadline{at: until}
	if c.slowTransfers && until != clock.Never {
		d.silence = max(until.Sub(t.Now()), 0)
	}
	return d
}

// extend postpones the deadline after a part of a message has got through. It reports whether it has done so.
func (d *deadline) extend(t *task.T) bool {
	// Not every caller closes its client at a shutdown, which must not wait for the end of a long transfer.
	if d.silence == 0 || t.Stopping() {
		return false
	}
	d.at = t.Now().Add(d.silence)
	return true
}
