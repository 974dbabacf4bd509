package conn

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

const (
	// A connection starts with a read buffer of smallMin bytes. Once a read fills that buffer, it grows to
	// smallMax bytes. A larger frame gets its own buffer from the [Budget], the memory that all connections share.
	smallMin = 1 << 10
	smallMax = 8 << 10
)

// These errors close a connection for an ordinary reason. Unlike a refusal, they do not mean that the client
// misbehaved.
var (
	errIdle    = errors.New("idle")
	errStopped = errors.New("stopped")
)

// clientError is an error that closes a connection because of the client's behavior.
type clientError struct{ why string }

func (r *clientError) Error() string { return r.why }

func refuse(format string, args ...any) error { return &clientError{fmt.Sprintf(format, args...)} }

// frame holds the bytes of a request, either in one of the connection's small buffers or in a buffer from the
// Budget.
type frame struct {
	big   buffer
	gen   int // input.gen when the frame was read, or 0 for a large frame
	bytes []byte
}

// input is a connection's read state. The reading task owns it, except for input.live, which Conn.mu guards.
type input struct {
	small []byte
	r, w  int // small[r:w] is read and not yet used
	gen   int // incremented whenever small is replaced
	live  int // the number of frames in use that point into small
	grow  bool
	until clock.Instant // the deadline of reads

	arrival arrival
}

// read reads into p. The idle deadline is extended lazily: a read that times out is retried if the connection
// has been active meanwhile or a reply is pending.
func (c *Conn) read(t *task.T, p []byte) (int, error) {
	if n, err := c.readArrived(t, p); n > 0 || err != nil {
		return n, err
	}
	if c.session.deadline != clock.Never {
		n, err := c.nc.Read(t, p, c.session.deadline)
		if errors.Is(err, net.ErrTimeout) {
			if c.requests == 0 && c.in.w == 0 {
				return 0, errIdle // the peer sent nothing, so it is probably a health check, which is not worth a warning
			}
			err = refuse("authentication took too long")
		}
		return n, err
	}
	for {
		n, err := c.nc.Read(t, p, c.in.until)
		if !errors.Is(err, net.ErrTimeout) {
			return n, err
		}
		now := t.Now()
		if now < c.in.until { // another deadline expired, such as that of the TLS handshake; a retry would time out again at once
			return n, err
		}
		idleAt := c.idleAt(now)
		if now >= idleAt {
			return 0, errIdle
		}
		c.in.until = idleAt
	}
}

// idleAt returns the earliest time at which the connection can count as idle.
func (c *Conn) idleAt(now clock.Instant) clock.Instant {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.queue) > 0 || c.writing {
		return now.Add(c.idle)
	}
	return c.active.Add(c.idle)
}

// fill reads until n bytes are in the small buffer. n is at most smallMax.
func (c *Conn) fill(t *task.T, n int) error {
	in := &c.in
	if in.r == in.w && in.r > 0 {
		c.mu.Lock()
		if in.live == 0 {
			in.r, in.w = 0, 0
		}
		c.mu.Unlock()
	}
	for in.w-in.r < n {
		if in.r+n > len(in.small) || (in.grow && in.r == in.w) {
			c.makeRoom(n)
		}
		m, err := c.read(t, in.small[in.w:])
		if err != nil {
			if err == io.EOF && in.w > in.r {
				err = refuse("connection ended within a frame, after %d bytes", in.w-in.r)
			}
			return err
		}
		in.w += m
		in.grow = in.grow || (in.w == len(in.small) && in.w < smallMax)
	}
	return nil
}

// makeRoom moves the unconsumed bytes to the start of the buffer. It allocates a new buffer if frames still
// use the old one, or if the buffer must grow.
func (c *Conn) makeRoom(n int) {
	in := &c.in
	size := len(in.small)
	if in.grow || n > size {
		size = smallMax
		in.grow = false
	}
	rest := in.small[in.r:in.w]
	c.mu.Lock()
	if in.live > 0 || size != len(in.small) {
		in.small = make([]byte, size)
		in.gen++
		in.live = 0
	}
	c.mu.Unlock()
	in.r, in.w = 0, copy(in.small, rest)
}

// readHead waits for the start of the next frame. It validates and returns the frame's size, API key and API
// version.
func (c *Conn) readHead(t *task.T) (size int, key, version int16, err error) {
	in := &c.in
	if err := c.fill(t, 4); err != nil {
		return 0, 0, 0, err
	}
	n := int32(binary.BigEndian.Uint32(in.small[in.r:]))
	if n < headerMin || n > c.s.cfg.FrameMaxBytes {
		return 0, 0, 0, refuse("frame of %d bytes, at least %d and at most %d are allowed: check the client's security.protocol, and socket.request.max.bytes",
			n, headerMin, c.s.cfg.FrameMaxBytes)
	}
	if err := c.fill(t, 8); err != nil {
		return 0, 0, 0, err
	}
	key = int16(binary.BigEndian.Uint16(in.small[in.r+4:]))
	version = int16(binary.BigEndian.Uint16(in.small[in.r+6:]))
	if ok, _ := c.s.svc.Supports(key, version); !ok && key != keyApiVersions {
		return 0, 0, 0, refuse("%s is not served", requestName(key, version))
	}
	if limit := c.s.svc.MaxFrame(key, version); n > limit {
		return 0, 0, 0, refuse("frame of %d bytes for %s, at most %d are allowed", n, requestName(key, version), limit)
	}
	return int(n), key, version, nil
}

// readBody reads the rest of the frame whose start readHead has parsed.
func (c *Conn) readBody(t *task.T, size int) (frame, error) {
	in := &c.in
	if 4+size <= smallMax {
		if err := c.fill(t, 4+size); err != nil {
			return frame{}, err
		}
		c.mu.Lock()
		in.live++
		c.mu.Unlock()
		f := frame{gen: in.gen, bytes: in.small[in.r+4 : in.r+4+size]}
		in.r += 4 + size
		return f, nil
	}
	return c.readLargeBody(t, size, c.budget())
}

// releaseFrame frees the memory of a frame. It is idempotent.
func (c *Conn) releaseFrame(f *frame) {
	if f.gen > 0 {
		c.mu.Lock()
		c.dropFrame(f)
		c.mu.Unlock()
		return
	}
	c.dropFrame(f).release()
}

// dropFrame clears a frame and returns its Budget buffer for the caller to release. For a frame in a small
// buffer, mu must be held.
func (c *Conn) dropFrame(f *frame) (big buffer) {
	if f.gen > 0 && f.gen == c.in.gen {
		c.in.live--
	}
	task.Freed(c.s.rt, f.bytes)
	big = f.big
	*f = frame{}
	return big
}
