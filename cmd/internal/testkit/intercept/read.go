package intercept

import (
	"errors"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

// arrival is a complete request that the broker has not got yet.
type arrival struct {
	request *Request // nil if the frame cannot be decoded
	frame   []byte
	holds   []*Hold
}

// Read implements net.Conn. The broker gets a request only when it is complete and nothing holds it.
func (c *Conn) Read(t *task.T, b []byte, until clock.Instant) (int, error) {
	for len(c.admitted) == 0 {
		if err := c.advance(t, b, until); err != nil {
			return 0, err
		}
	}
	n := copy(b, c.admitted)
	c.admitted = c.admitted[n:]
	return n, nil
}

// advance admits the arrivals that nothing holds, or else reads from the client with b as the buffer. It also reads
// during a hold, in order to notice that the client has closed the connection.
func (c *Conn) advance(t *task.T, b []byte, until clock.Instant) error {
	for len(c.arrivals) > 0 && stateOf(c.arrivals[0].holds) == released {
		a := c.arrivals[0]
		c.arrivals = c.arrivals[1:]
		if a.request != nil {
			a.frame = c.owner.admit(a.request, a.frame)
			c.begin(a.request)
		}
		c.admitted = append(c.admitted, a.frame...)
	}
	deadline := until
	switch {
	case len(c.admitted) > 0:
		return nil
	case len(c.arrivals) == 0:
		c.heldBytes = 0
	case stateOf(c.arrivals[0].holds) == cut || c.heldBytes > heldMaxBytes:
		c.Close()
		return errDropped
	default:
		deadline = min(until, t.Now().Add(holdPoll))
	}
	n, err := c.Conn.Read(t, b, deadline)
	c.heldBytes += n
	c.Received(b[:n])
	if n > 0 || (deadline < until && errors.Is(err, net.ErrTimeout)) {
		return nil
	}
	return err
}

// Received takes bytes from the client, which Read later gives to the broker.
func (c *Conn) Received(b []byte) {
	c.in = append(c.in, b...)
	for size := frameSize(c.in); !c.unframed && size > 0; size = frameSize(c.in) {
		c.unframed = size > requestMaxBytes
		if size > len(c.in) {
			break
		}
		c.arrive(c.in[:size])
		c.in = c.in[size:]
	}
	if c.unframed && len(c.in) > 0 {
		c.arrivals = append(c.arrivals, arrival{frame: c.in})
		c.in = nil
	}
}

func (c *Conn) arrive(frame []byte) {
	a := arrival{request: parseRequest(frame), frame: frame}
	if r := a.request; r != nil {
		r.Node = c.node
		r.Conn = c.id
		r.ClientAddr = c.RemoteAddr()
		r.NodeAddr = c.LocalAddr()
		r.Socket = c
		r.handlings = c.owner.tap(r)
		for _, h := range r.handlings {
			a.holds = append(a.holds, h.Holds...)
			c.afterClose(h.Closed)
		}
	}
	c.arrivals = append(c.arrivals, a)
}

func (c *Conn) begin(r *Request) {
	r.watch = c.owner.observe(r)
	c.mu.Lock()
	waits := !c.closed && r.expectsResponse()
	if waits {
		c.pending = append(c.pending, r)
	}
	c.mu.Unlock()
	if !waits {
		r.finish(!r.expectsResponse())
	}
	c.afterClose(r.watch.Closed)
}

// afterClose calls fn, unless it is nil, once the connection is closed.
func (c *Conn) afterClose(fn func()) {
	if fn == nil {
		return
	}
	c.mu.Lock()
	closed := c.closed
	c.onClose = append(c.onClose, fn)
	c.mu.Unlock()
	if closed {
		fn()
	}
}
