// Package rawclient sends Kafka requests over one connection, in exactly the versions that they specify.
// It does not negotiate, route or retry. It has no goroutines or locks, so it also works in virtual time.
package rawclient

import (
	"bufio"
	"encoding/binary"
	"io"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Client is the client's side of a connection. The caller dials and closes the connection, and sets its
// deadlines. Responses share one buffer, so the byte slices of a response are valid only until the next read.
type Client struct {
	w             io.Writer
	r             *bufio.Reader
	formatter     *kmsg.RequestFormatter
	correlationID int32
	in, out       []byte
	size          [4]byte // buffer for a response's size prefix; a local variable would be allocated on every read
}

// New returns a client with a small read buffer.
func New(conn io.ReadWriter, clientID string) *Client { return NewSize(conn, clientID, 4<<10) }

// NewSize returns a client with a read buffer of the given size.
func NewSize(conn io.ReadWriter, clientID string, bufferBytes int) *Client {
	return &Client{w: conn, r: bufio.NewReaderSize(conn, bufferBytes), formatter: kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID))}
}

// Request sends a request and returns its response.
func (c *Client) Request(req kmsg.Request) (kmsg.Response, error) {
	if err := c.Send(req); err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	return resp, c.Receive(resp)
}

// Send sends a request without waiting for its response.
func (c *Client) Send(req kmsg.Request) error {
	c.out = c.formatter.AppendRequest(c.out[:0], req, c.correlationID)
	c.correlationID++
	_, err := c.w.Write(c.out)
	return err
}

// Receive decodes the next response into resp, whose version must be set.
func (c *Client) Receive(resp kmsg.Response) error {
	frame, err := c.ReadFrame()
	if err != nil {
		return err
	}
	r := kbin.Reader{Src: frame}
	r.Int32() // the correlation ID
	// The header of an ApiVersions response has no tagged fields in any version.
	if resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() {
		kmsg.SkipTags(&r)
	}
	if err := r.Complete(); err != nil {
		return err
	}
	return resp.ReadFrom(r.Src)
}

// Frame encodes a request with its size and header. The caller may write it to the connection repeatedly.
func (c *Client) Frame(req kmsg.Request) []byte { return c.formatter.AppendRequest(nil, req, 0) }

// ReadFrame returns the header and body of the next response without decoding them.
func (c *Client) ReadFrame() ([]byte, error) {
	if _, err := io.ReadFull(c.r, c.size[:]); err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint32(c.size[:]))
	if cap(c.in) < n {
		c.in = make([]byte, n)
	}
	_, err := io.ReadFull(c.r, c.in[:n])
	return c.in[:n], err
}
