package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/net"
	"seedlog/node/conn"
)

const (
	sizeBytes        = 4
	correlationBytes = 4
	// readMin is the smallest step by which the read buffer grows. It grows only as bytes arrive, so that a large
	// size prefix alone allocates little.
	readMin = 4 << 10
	// readAheadMax limits the bytes that are read beyond a frame, because the next read must move them.
	readAheadMax = 16 << 10
	// writePiece is how many bytes of a request count as progress. A write does not tell how far it has got.
	writePiece = 128 << 10
)

// write sends c.out.
func (c *Client) write(t *task.T, conn net.Conn, limit *deadline) error {
	if m := c.env.Metrics; m != nil {
		m.Requests.Add(1)
		m.RequestBytes.Add(int64(len(c.out)))
	}

	rest := c.out
	for limit.silence > 0 && len(rest) > writePiece {
		c.parts[0] = net.Part{Bytes: rest[:writePiece]}
		if err := conn.Write(t, c.parts[:], limit.at); err != nil {
			return err
		}
		rest = rest[writePiece:]
		limit.extend(t)
	}
	c.parts[0] = net.Part{Bytes: rest}
	return conn.Write(t, c.parts[:], limit.at)
}

// read reads one frame and returns it without its size prefix. The result points into c.in.
func (c *Client) read(t *task.T, conn net.Conn, limit *deadline) ([]byte, error) {
	c.in = append(reuse(c.in), c.rest...)
	c.rest = nil
	if err := c.fill(t, conn, sizeBytes, limit); err != nil {
		return nil, err
	}
	size := int32(binary.BigEndian.Uint32(c.in))
	if size < correlationBytes || size > c.env.MaxBytes {
		return nil, fmt.Errorf("%w: frame of %d bytes, at most %d are read", ErrProtocol, size, c.env.MaxBytes)
	}
	whole := sizeBytes + int(size)
	if err := c.fill(t, conn, whole, limit); err != nil {
		return nil, err
	}
	c.rest = c.in[whole:]
	if m := c.env.Metrics; m != nil {
		m.Responses.Add(1)
		m.ResponseBytes.Add(int64(whole))
	}
	return c.in[sizeBytes:whole], nil
}

// hasFrame reports whether a whole frame follows the last one that was read.
func (c *Client) hasFrame() bool {
	return len(c.rest) >= sizeBytes && int64(len(c.rest)-sizeBytes) >= int64(binary.BigEndian.Uint32(c.rest))
}

// fill reads until c.in has n bytes.
func (c *Client) fill(t *task.T, conn net.Conn, n int, limit *deadline) error {
	for len(c.in) < n {
		if len(c.in) > 0 {
			c.receivedPart(t, limit)
		}
		if len(c.in) == cap(c.in) {
			c.in = slices.Grow(c.in, max(readMin, min(cap(c.in), n-len(c.in))))
		}
		got, err := conn.Read(t, c.in[len(c.in):min(cap(c.in), n+readAheadMax)], limit.at)
		c.in = c.in[:len(c.in)+got]
		c.received += int64(got)
		if errors.Is(err, io.EOF) {
			return fmt.Errorf("%w after %d bytes of a response", net.ErrReset, len(c.in))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// receivedPart notes that more bytes of an incomplete response have arrived.
func (c *Client) receivedPart(t *task.T, limit *deadline) {
	extended := limit.extend(t)
	if extended && c.progress != nil {
		c.progress(t)
	}
}

// decode decodes the response to req.
func decode(frame []byte, req kmsg.Request, correlation int32) (kmsg.Response, error) {
	if id := int32(binary.BigEndian.Uint32(frame)); id != correlation {
		return nil, fmt.Errorf("%w: correlation id %d, and the request's is %d", ErrProtocol, id, correlation)
	}
	body := frame[correlationBytes:]
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	if resp.IsFlexible() && resp.Key() != int16(kmsg.ApiVersions) {
		var err error
		if body, err = conn.SkipTags(body); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrProtocol, err)
		}
	}
	if err := resp.ReadFrom(body); err != nil {
		return nil, fmt.Errorf("%w: %s v%d of %d bytes: %w", ErrProtocol, kmsg.NameForKey(req.Key()), req.GetVersion(), len(body), err)
	}
	return resp, nil
}
