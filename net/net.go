// Package net is the contract for the network: streams of bytes between addresses.
//
// Written bytes may arrive in pieces, late, or never, and a successful write does not confirm delivery. A
// connection may lose its last bytes, be half-open, or be slow in one direction.
//
// A connection has at most one reading task and one writing task at a time. Close unblocks both. Stopping
// their [task.Group] does not, because it cannot interrupt a thread in the kernel. Code that stops a group
// must therefore close the listeners and connections that its tasks use.
package net

import (
	"errors"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk"
)

// Errors every implementation returns, wrapped with the address.
var (
	// ErrClosed means that this side closed the connection or listener.
	ErrClosed = errors.New("use of closed connection")
	// ErrReset means that the peer or the network ended the connection.
	ErrReset = errors.New("connection reset by peer")
	// ErrTimeout means that the deadline has passed. A write that times out ends the connection.
	ErrTimeout = errors.New("i/o timeout")
	// ErrRefused means that the address has no listener.
	ErrRefused = errors.New("connection refused")
	// ErrDNS means that a host name could not be resolved. If the deadline passed first, the error is also
	// ErrTimeout.
	ErrDNS = errors.New("DNS look-up failed")
	// ErrInUse means that the address already has a listener.
	ErrInUse = errors.New("address already in use")
	// ErrCut means that a file range was too short or was truncated while being sent. The connection ends, because
	// the peer expects the missing bytes.
	ErrCut = errors.New("file range cut while sending")
)

// NoWait is a deadline that has always passed. A Read with it may return bytes that have already
// arrived, and otherwise fails with ErrTimeout at once.
const NoWait clock.Instant = -1 << 62

// Part is a piece of a write: File if it is not nil, and otherwise Bytes. Bytes must not change until the
// write returns (the simulator copies them at once). The contents of File are not read until they are sent.
// The connection always releases File, even if the write fails.
type Part struct {
	Bytes []byte
	File  *disk.Range
}

// Network is one machine's network.
type Network interface {
	// Listen opens a listener on "host:port". Port 0 selects a free port.
	Listen(t *task.T, addr string) (Listener, error)
	// Dial connects to "host:port". It gives up at the deadline `until`.
	Dial(t *task.T, addr string, until clock.Instant) (Conn, error)
}

// Resolver is an optional interface of a Network that can resolve host names to IP addresses.
type Resolver interface {
	// LookupHost returns the IP addresses of a host. It gives up at the deadline `until`.
	LookupHost(t *task.T, host string, until clock.Instant) ([]string, error)
}

// ListenChecker is an optional interface of a Network.
type ListenChecker interface {
	// CheckListen returns the error that Listen would return now. It lets no client connect, not even briefly.
	CheckListen(t *task.T, addr string) error
}

// Listener accepts connections.
type Listener interface {
	// Accept waits for a connection. It returns ErrClosed after Close.
	Accept(t *task.T) (Conn, error)
	// Addr is the bound "host:port".
	Addr() string
	// Close closes the listener and wakes its Accept. Accepted connections stay open.
	Close()
}

// Conn is one connection.
type Conn interface {
	// Read reads at least one byte. It returns io.EOF once the peer has closed and all its bytes are read. After
	// ErrTimeout the connection is still usable. With clock.Never there is no deadline.
	Read(t *task.T, p []byte, until clock.Instant) (int, error)
	// Write writes all parts in order, or ends the connection. On a plaintext socket, large file ranges are sent
	// with sendfile.
	Write(t *task.T, parts []Part, until clock.Instant) error
	// LocalAddr and RemoteAddr are "host:port".
	LocalAddr() string
	RemoteAddr() string
	// Close closes both directions and wakes the reader and the writer. Bytes already written are still delivered
	// if possible. A second call has no effect.
	Close()
}

// CloseDetector is an optional interface of a [Conn].
type CloseDetector interface {
	// Ended reports whether either side has closed the connection, even if bytes remain to be read. It does not
	// wait.
	Ended() bool
}
