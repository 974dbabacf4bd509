package client

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

// maxResponse is the largest accepted response size.
const maxResponse = 64 << 20

// ErrProtocol means that a response violates the Kafka protocol.
var ErrProtocol = errors.New("protocol violation")

// Conn is one connection of a client. It is used by one task.
type Conn struct {
	c    net.Conn
	form *kmsg.RequestFormatter
	corr int32
	out  []byte
	in   []byte
	have int // the number of valid bytes in the read buffer
	sent []sentRequest
	// onViolation, if set, is called for a response that violates the protocol.
	onViolation func(err error)
}

type sentRequest struct {
	corr int32
	req  kmsg.Request
}

// Dial connects to the broker at addr. id is the client ID to send in request headers.
func Dial(t *task.T, n net.Network, addr, id string, until clock.Instant) (*Conn, error) {
	c, err := n.Dial(t, addr, until)
	if err != nil {
		return nil, err
	}
	return &Conn{c: c, form: kmsg.NewRequestFormatter(kmsg.FormatterClientID(id))}, nil
}

// Close ends the connection.
func (c *Conn) Close() { c.c.Close() }

// LocalAddr returns the address that the broker sees.
func (c *Conn) LocalAddr() string { return c.c.LocalAddr() }

// Abort is like Close. On a simulated network it also drops what the broker has not read yet.
func (c *Conn) Abort() {
	if simulated, ok := c.c.(interface{ Abort() }); ok {
		simulated.Abort()
	}
	c.Close()
}

// Send writes a request; its response is read by Receive, in order.
func (c *Conn) Send(t *task.T, req kmsg.Request, until clock.Instant) error {
	c.corr++
	c.out = c.form.AppendRequest(c.out[:0], req, c.corr)
	if expectsResponse(req) {
		c.sent = append(c.sent, sentRequest{c.corr, req})
	}
	return c.Raw(t, c.out, until)
}

// Raw writes b to the connection without adding a size or header.
func (c *Conn) Raw(t *task.T, b []byte, until clock.Instant) error {
	return c.c.Write(t, []net.Part{{Bytes: b}}, until)
}

func expectsResponse(req kmsg.Request) bool {
	p, ok := req.(*kmsg.ProduceRequest)
	return !ok || p.Acks != 0
}

// Pending is the number of responses that have not been received.
func (c *Conn) Pending() int { return len(c.sent) }

// Receive reads the next response, and returns it with its request. After any error other than a timeout, the
// connection is unusable.
func (c *Conn) Receive(t *task.T, until clock.Instant) (kmsg.Request, kmsg.Response, error) {
	if len(c.sent) == 0 {
		return nil, nil, errors.New("client: no request is pending")
	}
	frame, err := c.Frame(t, until)
	if err != nil {
		return nil, nil, c.judge(err)
	}
	next := c.sent[0]
	c.sent = c.sent[1:]
	var resp kmsg.Response
	if corr := int32(binary.BigEndian.Uint32(frame)); corr != next.corr {
		err = fmt.Errorf("%w: correlation id %d, want %d", ErrProtocol, corr, next.corr)
	} else if resp, err = Decode(next.req, frame[4:]); err == nil {
		err = checkEmptyBatches(next.req, resp)
	}
	return next.req, resp, c.judge(err)
}

// judge reports err if it is a violation of the protocol, and returns it.
func (c *Conn) judge(err error) error {
	if errors.Is(err, ErrProtocol) && c.onViolation != nil {
		c.onViolation(err)
	}
	return err
}

// Decode parses the response to req. body starts after the correlation ID, so it includes the header's tagged
// fields.
func Decode(req kmsg.Request, body []byte) (kmsg.Response, error) {
	resp := req.ResponseKind()
	if resp.IsFlexible() && req.Key() != int16(kmsg.ApiVersions) {
		if len(body) < 1 || body[0] != 0 {
			return nil, fmt.Errorf("%w: unexpected header tags", ErrProtocol)
		}
		body = body[1:]
	}
	if err := resp.ReadFrom(body); err != nil {
		return nil, fmt.Errorf("%w: %s version %d: %v", ErrProtocol, kmsg.NameForKey(req.Key()), req.GetVersion(), err)
	}
	return resp, nil
}

// Frame reads one length-prefixed frame, such as the response to a request sent with Raw.
func (c *Conn) Frame(t *task.T, until clock.Instant) ([]byte, error) {
	if err := c.fill(t, 4, until); err != nil {
		return nil, err
	}
	n := int32(binary.BigEndian.Uint32(c.in))
	if n < 4 || n > maxResponse {
		return nil, fmt.Errorf("%w: a response of %d bytes", ErrProtocol, n)
	}
	if err := c.fill(t, 4+int(n), until); err != nil {
		return nil, err
	}
	frame := append([]byte(nil), c.in[4:4+n]...)
	c.have = copy(c.in, c.in[4+n:c.have])
	return frame, nil
}

// fill reads until n bytes are buffered.
func (c *Conn) fill(t *task.T, n int, until clock.Instant) error {
	if len(c.in) < n {
		c.in = append(c.in, make([]byte, max(n, 4096)-len(c.in))...)
	}
	for c.have < n {
		k, err := c.c.Read(t, c.in[c.have:], until)
		c.have += k
		if err != nil && !(errors.Is(err, io.EOF) && c.have >= n) {
			return err
		}
	}
	return nil
}

// Call sends a request and waits for its response; nothing else may be pending.
func (c *Conn) Call(t *task.T, req kmsg.Request, until clock.Instant) (kmsg.Response, error) {
	if err := c.Send(t, req, until); err != nil {
		return nil, err
	}
	_, resp, err := c.Receive(t, until)
	return resp, err
}
