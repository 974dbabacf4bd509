package inmemory

import (
	"errors"
	"fmt"
	"io"
	stdnet "net"
	"os"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/net"
)

// address is "host:port".
type address string

func (a address) Network() string { return "tcp" }
func (a address) String() string  { return string(a) }

// conn is one end of a connection. It implements the standard library's net.Conn.
type conn struct {
	in, out       *pipe
	local, remote address
}

func (c *conn) LocalAddr() stdnet.Addr  { return c.local }
func (c *conn) RemoteAddr() stdnet.Addr { return c.remote }

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.in.read(b, false)
	return n, c.opError("read", err)
}

func (c *conn) Write(b []byte) (int, error) {
	if err := c.out.write(b); err != nil {
		return 0, c.opError("write", err)
	}
	return len(b), nil
}

// opError wraps err like an error of a TCP connection, because clients inspect it to decide whether to retry.
func (c *conn) opError(op string, err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	return &stdnet.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: asSyscallError(op, err)}
}

func (c *conn) Close() error {
	c.in.close(&c.in.reader)
	c.out.close(&c.out.writer)
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.setDeadline(&c.in.reader, t)
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.setDeadline(&c.out.writer, t)
	return nil
}

// pieceBytes is the most that a node writes to the pipe at once.
const pieceBytes = 64 << 10

// nodeConn adapts a conn to the Conn interface of package seedlog/net.
type nodeConn struct{ c *conn }

func (n nodeConn) LocalAddr() string  { return string(n.c.local) }
func (n nodeConn) RemoteAddr() string { return string(n.c.remote) }
func (n nodeConn) Close()             { n.c.Close() }

func (n nodeConn) Read(t *task.T, p []byte, until clock.Instant) (int, error) {
	n.c.SetReadDeadline(deadline(t, until))
	count, err := n.c.in.read(p, true)
	return count, n.contractError("read", err)
}

func (n nodeConn) Write(t *task.T, parts []net.Part, until clock.Instant) (err error) {
	n.c.SetWriteDeadline(deadline(t, until))
	for _, part := range parts {
		if part.File == nil {
			for b := part.Bytes; len(b) > 0 && err == nil; b = b[min(len(b), pieceBytes):] {
				err = n.c.out.write(b[:min(len(b), pieceBytes)])
			}
			continue
		}
		if err == nil {
			err = n.writeRange(t, part.File)
		}
		part.File.Release()
	}
	if err != nil {
		n.Close()
	}
	return n.contractError("write", err)
}

func (n nodeConn) writeRange(t *task.T, r *disk.Range) error {
	buf := make([]byte, min(r.Len, pieceBytes))
	for off := int64(0); off < r.Len; off += pieceBytes {
		piece := buf[:min(r.Len-off, pieceBytes)]
		if count, _ := r.ReadAt(t, piece, off); count < len(piece) {
			return net.ErrCut
		}
		if err := n.c.out.write(piece); err != nil {
			return err
		}
	}
	return nil
}

// contractError converts an error of the in-memory connection to the error that the Conn interface of package
// seedlog/net specifies.
func (n nodeConn) contractError(op string, err error) error {
	switch err {
	case nil, io.EOF:
		return err
	case os.ErrDeadlineExceeded:
		return net.ErrTimeout
	case stdnet.ErrClosed:
		err = net.ErrClosed
	case net.ErrCut:
	default:
		err = net.ErrReset
	}
	return fmt.Errorf("%s %s: %w", op, n.c.remote, err)
}

func deadline(t *task.T, until clock.Instant) time.Time {
	if until == clock.Never {
		return time.Time{}
	}
	left := max(0, max(until, 0).Sub(t.Now())) // call t.Now before time.Now, so that a delay between the two cannot make the deadline early
	return time.Now().Add(left)
}
