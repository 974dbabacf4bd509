package conn

// This file holds back responses so that several can share one write. A client that pipelines Produce or Fetch
// requests gets the responses to all requests that have already arrived in one write. The connection's reading
// task holds a response only while it can go on without waiting for the client, and writes the held responses
// before a wait that it expects, such as a Fetch's wait for records.
//
// A request can also wait unexpectedly: for a stalled disk, for memory, or for another broker. The earlier responses must
// not wait with it, because their client would time out and send stored records again. So while a connection holds
// responses, its writing task looks for ready ones every holdMax.

import (
	"errors"
	"time"

	"seedlog/clock/task"
	"seedlog/net"
)

// holdBytes bounds the total size of a connection's held responses and of their requests.
const holdBytes = 128 << 10

// holdMax bounds how long a response is held.
const holdMax = 100 * time.Millisecond

// holdTimer decides whether the writing task looks for held responses. Conn.mu guards it.
//
// Waking that task for each response would cost more than the shared writes save. So it is woken only for the first one,
// and then keeps looking until it finds that none was held since its last look.
type holdTimer struct{ running, held bool }

// noteHold reports whether the writing task must be woken.
func (h *holdTimer) noteHold() (wake bool) {
	wake = !h.running
	*h = holdTimer{running: true, held: true}
	return wake
}

// renew reports whether the writing task must look again after holdMax.
func (h *holdTimer) renew() bool {
	*h = holdTimer{running: h.held}
	return h.running
}

// heldResponses counts the responses that are ready but not yet written. It belongs to the reading task.
type heldResponses struct {
	responses int
	bytes     int
	prompt    bool // the current response must not be held back; set by Conn.Prompt
}

// Prompt ensures that the response to the current request is not held back to share a write with the next
// response. Only the task that runs Serve may call it.
func (c *Conn) Prompt() { c.held.prompt = true }

// hold decides whether to delay the reply r, which Serve has just completed, so that it shares a write with
// the next response. If so, it counts r in c.held and returns true.
func (c *Conn) hold(r *Reply, key int16, requestBytes int) bool {
	nextIsBuffered := c.in.r != c.in.w
	dataRequest := key == keyProduce || key == keyFetch
	mustNotHold := c.held.prompt || c.muted > 0
	if !nextIsBuffered || !dataRequest || mustNotHold {
		return false
	}
	next := heldResponses{responses: c.held.responses + 1, bytes: c.held.bytes + requestBytes}
	c.mu.Lock()
	// Hold r only if all earlier replies are held too. If an earlier reply is still incomplete, the task that
	// completes it may write r at any time.
	ok := !c.writing && len(c.queue) == next.responses && r.state != replyClose
	if ok {
		for _, p := range r.parts {
			next.bytes += partLen(p)
		}
	}
	ok = ok && next.bytes <= c.s.holdBytes && next.responses < min(batchMax, c.s.cfg.PipelineMax)
	startTimer := ok && c.holdTimer.noteHold()
	c.mu.Unlock()

	if startTimer {
		c.leaveToWriter(false)
	}
	if ok {
		c.held = next
	}
	return ok
}

// flushHeld writes the held responses.
func (c *Conn) flushHeld(t *task.T) error {
	if c.held.responses == 0 {
		return nil
	}
	c.held = heldResponses{}
	return c.flush(t)
}

// Flush writes the earlier responses that were held back to share a write with the current one. A Service
// calls it before a wait that may be long. Only the task that runs Serve may call it.
func (c *Conn) Flush(t *task.T) {
	if err := c.flushHeld(t); err != nil {
		c.shut(err)
	}
}

// readArrived reads into p without waiting, for use while responses are held. If no bytes have arrived, it
// writes the held responses and returns 0.
func (c *Conn) readArrived(t *task.T, p []byte) (int, error) {
	if c.held.responses == 0 {
		return 0, nil
	}
	n, err := c.nc.Read(t, p, net.NoWait)
	if errors.Is(err, net.ErrTimeout) {
		return 0, c.flushHeld(t)
	}
	return n, err
}
