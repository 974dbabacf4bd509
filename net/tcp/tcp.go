// Package tcp is the production network: TCP, and TLS on top of it.
//
// Reads and dials use the standard library. Plaintext writes use the socket directly, for two reasons. File
// ranges are sent with sendfile at an explicit offset, in pieces that a truncation can wait for. The bytes
// before a range are sent with MSG_MORE, so that a response header shares a packet with its first records.
// With TLS, everything is copied and encrypted.
//
//	Write(parts):  bytes bytes  | range             | bytes
//	               sendmsg+MORE   sendfile sendfile   sendmsg
//
// A call that waits blocks its goroutine instead of parking the task, so it does not notice that the task's
// group stops. Code that stops a group must close the group's connections.
//
// On Linux, neither Read nor Write allocates in the steady state. On macOS and Windows, file ranges are copied.
package tcp

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	stdnet "net"
	"os"
	"slices"
	"syscall"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

// handshakeMax is how long a client may take for its TLS handshake.
const handshakeMax = 30 * time.Second

// Config configures a Network.
type Config struct {
	// ServerTLS encrypts accepted connections; nil for plaintext.
	ServerTLS *tls.Config
	// ClientTLS encrypts dialled connections; nil for plaintext.
	ClientTLS *tls.Config
	// CopyMemoryBytes bounds the memory of the large buffers through which writes are copied and encrypted. Further
	// writes use 16 KiB each. 0 is unlimited.
	CopyMemoryBytes int64
}

// Network implements net.Network with the operating system's TCP sockets.
type Network struct {
	cfg      Config
	counters counters
	buffers  copyBuffers
	resolver *resolver // nil in a zero Network
}

// New returns a Network with the given TLS settings.
func New(cfg Config) *Network {
	return &Network{cfg: cfg, resolver: new(resolver), buffers: copyBuffers{limit: cfg.CopyMemoryBytes}}
}

// Counters returns the network's counters. After the first call every write updates them, which causes
// contention on a machine with many cores.
func (n *Network) Counters() *Counters { return n.counters.watch() }

// Listen implements net.Network.
func (n *Network) Listen(_ *task.T, addr string) (net.Listener, error) {
	l, err := ListenExclusive(addr)
	if err != nil {
		return nil, mapErr("listen", addr, err)
	}
	return &listener{n: n, l: l.(*stdnet.TCPListener), addr: l.Addr().String()}, nil
}

// Dial implements net.Network.
func (n *Network) Dial(t *task.T, addr string, until clock.Instant) (net.Conn, error) {
	c, err := n.resolver.dial(addr, deadline(t, until))
	if err != nil {
		return nil, mapErr("dial", addr, err)
	}
	dialled, err := n.newConn(c.(*stdnet.TCPConn))
	if err != nil {
		return nil, err
	}
	if n.cfg.ClientTLS == nil {
		return dialled, nil
	}
	cfg := n.cfg.ClientTLS
	if cfg.ServerName == "" && !cfg.InsecureSkipVerify {
		cfg = cfg.Clone()
		cfg.ServerName, _, _ = stdnet.SplitHostPort(addr) // cannot fail, because the dial above has parsed the same address
	}
	if _, err := TLSClient(dialled, cfg).Handshake(t, until); err != nil {
		c.Close()
		return nil, err
	}
	return dialled, nil
}

type listener struct {
	n    *Network
	l    *stdnet.TCPListener
	addr string
}

func (l *listener) Accept(_ *task.T) (net.Conn, error) {
	c, err := l.l.AcceptTCP()
	if err != nil {
		return nil, mapErr("accept", l.addr, err)
	}
	accepted, err := l.n.newConn(c)
	if err != nil {
		return nil, err
	}
	if l.n.cfg.ServerTLS == nil {
		return accepted, nil
	}
	accepted.startTLS(tls.Server, l.n.cfg.ServerTLS)
	// Accept does not wait for the handshake; the first Read or Write does.
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), handshakeMax)
		defer cancel()
		if accepted.tls.HandshakeContext(ctx) != nil {
			c.Close()
		}
	}()
	return accepted, nil
}

func (l *listener) Addr() string { return l.addr }

func (l *listener) Close() { l.l.Close() }

// deadline converts an instant to a deadline for the standard library.
func deadline(t *task.T, until clock.Instant) time.Time {
	if until == clock.Never {
		return time.Time{}
	}
	left := until.Sub(t.Now()) // call t.Now before time.Now, so that a pause between the two cannot make the deadline early
	return time.Now().Add(left)
}

// mapErr translates err to one of the errors of package net.
func mapErr(op, addr string, err error) error {
	if err == io.EOF || err == nil {
		return err
	}
	errno, _ := errors.AsType[syscall.Errno](err)
	kind := net.ErrReset
	switch {
	case errors.Is(err, net.ErrCut), errors.Is(err, net.ErrClosed), errors.Is(err, net.ErrDNS):
		return err
	case errors.Is(err, stdnet.ErrClosed):
		kind = net.ErrClosed
	case errors.Is(err, os.ErrDeadlineExceeded), op == "dial" && isTimeout(err):
		kind = net.ErrTimeout
	case errno == ErrnoInUse:
		kind = net.ErrInUse
	case errno == ErrnoRefused:
		kind = net.ErrRefused
	case slices.Contains(lostConnection, errno), errors.Is(err, io.ErrUnexpectedEOF):
	default:
		return fmt.Errorf("%s %s: %w", op, addr, err)
	}
	return fmt.Errorf("%s %s: %w", op, addr, kind)
}

func isTimeout(err error) bool {
	var t interface{ Timeout() bool }
	return errors.As(err, &t) && t.Timeout()
}
