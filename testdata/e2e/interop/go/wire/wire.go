// Package wire sends Kafka requests over one connection, in exactly the versions that they specify.
// It resembles seedlog/cmd/internal/harness/rawclient, which this module cannot import.
package wire

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrMalformed means that a response arrived, but could not be decoded.
var ErrMalformed = errors.New("malformed response")

// Conn is a connection to a broker.
type Conn struct {
	net.Conn
	in        *bufio.Reader
	formatter *kmsg.RequestFormatter
	buf       []byte
}

// NewConn returns a Conn that sends requests over c, with clientID in their headers.
func NewConn(c net.Conn, clientID string) *Conn {
	return &Conn{Conn: c, in: bufio.NewReader(c), formatter: kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID))}
}

// Frame encodes a request with its size and header. The caller may write it repeatedly.
func (c *Conn) Frame(req kmsg.Request) []byte { return c.formatter.AppendRequest(nil, req, 1) }

// Buffered reports whether a part of the next response has already been read from the socket.
func (c *Conn) Buffered() bool { return c.in.Buffered() > 0 }

// Receive decodes the next response into resp, whose version must be set. The byte slices of resp are
// valid until the next read.
func (c *Conn) Receive(resp kmsg.Response) error {
	var size [4]byte
	if _, err := io.ReadFull(c.in, size[:]); err != nil {
		return err
	}
	n := int(binary.BigEndian.Uint32(size[:]))
	if n > cap(c.buf) {
		c.buf = make([]byte, n)
	}
	if _, err := io.ReadFull(c.in, c.buf[:n]); err != nil {
		return err
	}
	headerSize := 4 // the correlation ID
	if resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() {
		headerSize++ // a flexible header ends with tagged fields; assume there are none, which takes one byte
	}
	if err := resp.ReadFrom(c.buf[headerSize:n]); err != nil {
		return fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return nil
}

// Request sends a request and returns its response, which the caller may keep.
func (c *Conn) Request(req kmsg.Request) (kmsg.Response, error) {
	if _, err := c.Write(c.Frame(req)); err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	err := c.Receive(resp)
	c.buf = nil // the response now owns the buffer
	return resp, err
}
