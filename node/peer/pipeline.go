package peer

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

// Pipeline has several requests in flight on a Client's connection. One task may send while another receives.
type Pipeline struct {
	c        *Client
	conn     net.Conn
	kind     kmsg.Request // has the key and the version of all requests
	received int32        // the correlation ID of the last response
}

// Pipeline takes over the connection of the last call of Do, for requests of the same key and version as kind. It
// returns nil if that connection is gone or must be replaced. Otherwise the caller must call [Pipeline.End].
func (c *Client) Pipeline(t *task.T, kind kmsg.Request) *Pipeline {
	if c.enter(t, net.NoWait) != nil {
		return nil
	}
	p := &Pipeline{c: c, conn: c.current(), kind: kind, received: c.correlation}
	if p.conn == nil || !c.serves(kind) || p.Expired(t) {
		c.leave()
		return nil
	}
	c.out = reuse(c.out)
	return p
}

// Expired reports whether the connection must be replaced, as before its SASL session ends. The caller must then
// send nothing more.
func (p *Pipeline) Expired(t *task.T) bool { return t.Now() >= p.c.replaceAt }

// Add encodes a request for the next Flush.
func (p *Pipeline) Add(req kmsg.Request) {
	c := p.c
	c.correlation++
	// The formatter expects the request to begin its buffer.
	c.scratch = c.formatter.AppendRequest(reuse(c.scratch), req, c.correlation)
	c.out = append(c.out, c.scratch...)
}

// Flush sends the requests that were added.
func (p *Pipeline) Flush(t *task.T, until clock.Instant) error {
	c := p.c
	if len(c.out) == 0 {
		return nil
	}
	limit := c.deadlineOf(t, until)
	err := c.write(t, p.conn, &limit)
	c.out = reuse(c.out)
	return err
}

// Receive returns the response to the oldest request that has none yet. It is valid until the next Receive.
func (p *Pipeline) Receive(t *task.T, until clock.Instant) (kmsg.Response, error) {
	limit := p.c.deadlineOf(t, until)
	frame, err := p.c.read(t, p.conn, &limit)
	if err != nil {
		return nil, err
	}
	p.received++
	return decode(frame, p.kind, p.received)
}

// Arrived reports whether the next response has already been read from the connection, so that Receive will not wait.
func (p *Pipeline) Arrived() bool { return p.c.hasFrame() }

// Abort makes the calls in progress fail. Any task may call it.
func (p *Pipeline) Abort() { p.conn.Close() }

// End gives the connection back to the client. If a call of Flush or Receive has failed, pass its error, and End returns
// it in the form of Do's errors. End closes the connection unless all requests have been answered.
func (p *Pipeline) End(err error) error {
	c := p.c
	defer c.leave()
	if err != nil {
		return fmt.Errorf("%s: %w", c.name, c.fail(c.addr, err))
	}
	if p.received != c.correlation || len(c.rest) > 0 {
		c.drop()
	}
	return nil
}
