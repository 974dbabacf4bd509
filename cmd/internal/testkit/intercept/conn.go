package intercept

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

// writeTimeout bounds the write of a delayed response.
const writeTimeout = time.Minute

var errDropped = fmt.Errorf("%w: a message was dropped on purpose", net.ErrReset)

// Conn wraps the broker's end of a client connection, and intercepts the requests and responses on it.
type Conn struct {
	net.Conn
	owner *Interceptor
	node  int
	id    uint64

	// Only the reading task uses these fields.
	in        []byte // an incomplete request
	unframed  bool   // the client sent an impossible frame size, so its requests are no longer parsed
	arrivals  []arrival
	heldBytes int    // read since arrivals was last empty
	admitted  []byte // for the broker to read
	// Only the writing task uses these fields.
	out        []byte // an incomplete response
	mutedUntil clock.Instant

	mu      sync.Mutex
	closed  bool
	pending []*Request // the requests that have no response yet
	onClose []func()   // the Closed callbacks of the requests so far
	delayed []delivery
	sender  *task.T // the task that sends the delayed responses; nil if there are none
}

// delivery is a response together with when and whether to send it.
type delivery struct {
	request *Request // the request that this response answers, or nil if no pending request matches
	frame   []byte
	due     clock.Instant
	drop    bool
	failed  bool
	holds   []*Hold
}

// Write implements net.Conn. If a rule delays a response, Write queues it and returns at once, so that the
// broker can notice a client that disconnects meanwhile.
func (c *Conn) Write(t *task.T, parts []net.Part, until clock.Instant) error {
	err := c.gather(t, parts)
	for size := frameSize(c.out); err == nil && size > 0 && size <= len(c.out); size = frameSize(c.out) {
		d := c.decide(t.Now(), c.out[:size])
		c.out = c.out[size:]
		if !c.postpone(t, d) {
			err = c.send(t, d, until)
		}
	}
	if err != nil {
		c.Close()
	}
	return err
}

// gather appends the bytes of all parts to c.out. For a part that is a file range, it reads the range and then
// releases it.
func (c *Conn) gather(t *task.T, parts []net.Part) (err error) {
	for _, part := range parts {
		r := part.File
		if r == nil {
			c.out = append(c.out, part.Bytes...)
			continue
		}
		start := len(c.out)
		c.out = slices.Grow(c.out, int(r.Len))[:start+int(r.Len)]
		if n, _ := r.ReadAt(t, c.out[start:], 0); int64(n) < r.Len {
			err = net.ErrCut
		}
		r.Release()
	}
	return err
}

// decide passes a response to its request's Responded callback, and applies the Interceptor's rules to
// determine when and whether the response is sent.
func (c *Conn) decide(now clock.Instant, frame []byte) delivery {
	d := delivery{request: c.takeRequest(frame), frame: frame, due: max(now, c.mutedUntil)}
	if d.request == nil {
		return d
	}
	resp := &response{request: d.request, frame: frame}
	d.due = d.due.Add(resp.edit())
	if responded := d.request.watch.Responded; responded != nil && resp.body() != nil {
		responded(resp.body())
	}
	for _, h := range d.request.handlings {
		if h.Responded != nil && resp.body() != nil {
			d.holds = append(d.holds, h.Responded(resp.body())...)
		}
	}
	action := c.owner.apply(resp)
	d.frame = resp.frame
	d.due = d.due.Add(action.Delay)
	d.drop = action.Drop
	d.failed = action.ErrorCode != 0
	if action.Throttle > 0 {
		c.mutedUntil = d.due.Add(action.Throttle)
	}
	return d
}

func (c *Conn) takeRequest(frame []byte) *Request {
	if len(frame) < sizeBytes+correlationBytes {
		return nil
	}
	correlation := binary.BigEndian.Uint32(frame[sizeBytes:])
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.pending, func(r *Request) bool { return r.correlation == correlation })
	if i < 0 {
		return nil
	}
	r := c.pending[i]
	c.pending = slices.Delete(c.pending, i, i+1)
	return r
}

// postpone queues a response if it is not due yet or earlier responses are still queued. It reports whether it
// did.
func (c *Conn) postpone(t *task.T, d delivery) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sender == nil && d.due <= t.Now() && len(d.holds) == 0 {
		return false
	}
	c.delayed = append(c.delayed, d)
	if c.sender == nil {
		c.sender = t.Go("delayed responses", c.sendDelayed)
	}
	return true
}

func (c *Conn) sendDelayed(t *task.T) {
	for d, ok := c.nextDelayed(); ok; d, ok = c.nextDelayed() {
		for (t.Now() < d.due || stateOf(d.holds) == holding) && !c.isClosed() {
			wake := d.due
			if wake <= t.Now() {
				wake = t.Now().Add(holdPoll)
			}
			if t.Park(wake) == task.Stopping {
				c.Close()
			}
		}
		if c.send(t, d, t.Now().Add(writeTimeout)) != nil {
			c.Close()
		}
	}
}

func (c *Conn) nextDelayed() (d delivery, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.delayed) == 0 {
		c.sender = nil
		c.delayed = nil
		return d, false
	}
	d = c.delayed[0]
	c.delayed = c.delayed[1:]
	return d, true
}

// OwesResponse implements Socket.
func (c *Conn) OwesResponse() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.pending) > 0 || c.sender != nil
}

func (c *Conn) isClosed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closed
}

func (c *Conn) send(t *task.T, d delivery, until clock.Instant) error {
	err := errDropped
	if !d.drop && stateOf(d.holds) == released {
		err = c.Conn.Write(t, []net.Part{{Bytes: d.frame}}, until)
	}
	if d.request != nil {
		d.request.finish(err == nil && !d.failed)
	}
	return err
}

// Close implements net.Conn.
func (c *Conn) Close() {
	c.mu.Lock()
	pending := c.pending
	onClose := c.onClose
	sender := c.sender
	c.closed = true
	c.pending = nil
	c.onClose = nil
	c.mu.Unlock()
	c.Conn.Close()
	for _, r := range pending {
		r.finish(false)
	}
	for _, closed := range onClose {
		closed()
	}
	if sender != nil {
		sender.Wake()
	}
}
