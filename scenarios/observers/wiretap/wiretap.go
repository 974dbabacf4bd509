// Package wiretap turns the bytes on all simulated connections back into requests and responses. It
// only watches: it does not wait, draws no random numbers and adds nothing to the trace.
package wiretap

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/sim"
	"seedlog/sim/simnet"
)

// Exchange is a request and, once it has been sent, its response.
type Exchange struct {
	Conn uint64
	// Client and Server are the names of the machines at the two ends of the connection. Listener is the address
	// that the client dialled.
	Client, Server, Listener string
	Address                  string // the client's own
	ClientID                 string
	Request                  kmsg.Request
	Response                 kmsg.Response
	// Misled is set if the client meant to reach another machine.
	Misled bool
	// Size is the size of the request in bytes.
	Size int
	// Asked is the length of the run's trace when the request's first byte was sent. It serves as a logical time.
	Asked uint64
	// Sent is when the request's last byte was sent. Due is the later of Sent and the time at which all earlier
	// requests on the connection had been answered. Answered is when the first byte of the response was sent.
	Sent, Due, Answered clock.Instant
	// Previous is the last response on the connection before Due, or nil.
	Previous kmsg.Response

	correlation int32
	results     []Result // see Results
}

// Tap reassembles the traffic of all connections into requests and responses. It skips frames that it cannot
// decode.
type Tap struct {
	world                 *sim.World
	conns                 map[uint64]*connection
	onRequest, onResponse []func(*Exchange)
}

type connection struct {
	requests, responses stream
	pending             []*Exchange
	previous            kmsg.Response
	skipped             bool
}

// stream is one direction of a connection.
type stream struct {
	buf []byte
	// began and beganAt are the trace length and the time when the first byte of buf was sent.
	began   uint64
	beganAt clock.Instant
	broken  bool // an invalid frame size was seen
}

// frameMax is Kafka's default socket.request.max.bytes.
const frameMax = 100 << 20

// New starts to watch the simulated network of w.
func New(w *sim.World) *Tap {
	t := &Tap{world: w, conns: map[uint64]*connection{}}
	w.Net.Watch(t.sent)
	return t
}

// OnRequest calls fn when the last byte of a request is sent.
func (t *Tap) OnRequest(fn func(*Exchange)) { t.onRequest = append(t.onRequest, fn) }

// OnResponse calls fn when the last byte of a response is sent.
func (t *Tap) OnResponse(fn func(*Exchange)) { t.onResponse = append(t.onResponse, fn) }

// HasSkipped reports whether a connection has had a request that the tap could not decode.
func (t *Tap) HasSkipped(conn uint64) bool { return t.conns[conn].skipped }

func (t *Tap) sent(w simnet.Write) {
	c := t.conns[w.Conn]
	if c == nil {
		c = new(connection)
		t.conns[w.Conn] = c
	}
	s := &c.requests
	if w.Response {
		s = &c.responses
		if w.Blocked && len(s.buf) == 0 && len(c.pending) > 0 {
			c.pending[0].Due = t.world.Now() // the response was ready, but the client had not read the earlier ones
		}
	}
	for rest := w.Head; len(rest) > 0 && !s.broken; {
		if len(s.buf) == 0 {
			s.began = t.world.Trace.Count()
			s.beganAt = t.world.Now()
		}
		var frame []byte
		frame, rest = s.fill(rest)
		switch {
		case frame == nil:
		case w.Response:
			t.response(c, frame)
		default:
			t.request(c, w, frame)
		}
	}
}

// fill appends bytes from b to s.buf, up to the end of the current frame. It returns the frame's contents if
// the frame is now complete, and the unused rest of b.
func (s *stream) fill(b []byte) (frame, rest []byte) {
	take := func(size int) bool {
		n := max(0, min(size-len(s.buf), len(b)))
		s.buf = append(s.buf, b[:n]...)
		b = b[n:]
		return len(s.buf) >= size
	}
	if !take(4) {
		return nil, nil
	}
	size := binary.BigEndian.Uint32(s.buf)
	s.broken = size > frameMax
	if s.broken || !take(4+int(size)) {
		return nil, nil
	}
	frame = s.buf[4:]
	s.buf = nil
	return frame, b
}

func (t *Tap) request(c *connection, w simnet.Write, frame []byte) {
	r := kbin.Reader{Src: frame}
	req := kmsg.RequestForKey(r.Int16())
	version := r.Int16()
	x := &Exchange{
		Conn: w.Conn, Client: w.From, Server: w.To, Listener: w.Listener, Address: w.Dialer, correlation: r.Int32(), Size: len(frame),
		Asked: c.requests.began, Sent: t.world.Now(), Due: t.world.Now(), Previous: c.previous, Misled: w.Misled,
	}
	if id := r.NullableString(); id != nil {
		x.ClientID = *id
	}
	if req != nil && version >= 0 && version <= req.MaxVersion() {
		req.SetVersion(version)
		if req.IsFlexible() {
			kmsg.SkipTags(&r)
		}
		if r.Ok() && req.ReadFrom(r.Src) == nil {
			x.Request = req
		}
	}
	c.skipped = c.skipped || x.Request == nil
	if produce, ok := x.Request.(*kmsg.ProduceRequest); !ok || produce.Acks != 0 {
		c.pending = append(c.pending, x)
	}
	if x.Request != nil {
		for _, fn := range t.onRequest {
			fn(x)
		}
	}
}

func (t *Tap) response(c *connection, frame []byte) {
	r := kbin.Reader{Src: frame}
	correlation := r.Int32()
	i := slices.IndexFunc(c.pending, func(x *Exchange) bool { return x.correlation == correlation })
	if i < 0 {
		return
	}
	x := c.pending[i]
	c.pending = slices.Delete(c.pending, 0, i+1)
	c.previous = nil
	if x.Request != nil {
		resp := x.Request.ResponseKind()
		if resp.IsFlexible() && resp.Key() != int16(kmsg.ApiVersions) {
			kmsg.SkipTags(&r)
		}
		if resp.ReadFrom(r.Src) == nil {
			x.Response = resp
			x.Answered = c.responses.beganAt
			c.previous = resp
		}
	}
	if len(c.pending) > 0 {
		c.pending[0].Due = t.world.Now()
		c.pending[0].Previous = c.previous
	}
	if x.Response != nil {
		for _, fn := range t.onResponse {
			fn(x)
		}
	}
}
