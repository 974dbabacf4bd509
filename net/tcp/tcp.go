// Package tcp is the network of production: TCP, and TLS on top of it.
//
// It owns sockets. Reads and dials are the standard library's; a plaintext write goes past
// it, straight to the socket, for two reasons: a file range leaves by sendfile at an
// explicit offset, in pieces that each are announced to the range (so that a truncation can
// wait for them), and the bytes before a range carry MSG_MORE, so that a response header
// and the beginning of its records share a packet. On TLS everything is copied and
// encrypted.
//
//	Write(parts):  bytes bytes | range            | bytes
//	               sendmsg+MORE  sendfile sendfile  sendmsg
//
// What it never does: wait for a task (a task that waits here is a blocked goroutine), or
// notice that a group stops. Whoever stops a group closes its connections.
//
// In the steady state neither Read nor Write allocates.
package tcp

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	stdnet "net"
	"os"
	"syscall"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

// handshakeMax is how long a client may take for its TLS handshake.
const handshakeMax = 30 * time.Second

// Config is how a network is used.
type Config struct {
	// ServerTLS encrypts accepted connections; nil for plaintext.
	ServerTLS *tls.Config
	// ClientTLS encrypts dialled connections; nil for plaintext.
	ClientTLS *tls.Config
}

// Network is the machine's network.
type Network struct {
	cfg      Config
	counters counters
}

// New returns the machine's network.
func New(cfg Config) *Network { return &Network{cfg: cfg} }

// Counters are the network's. From the first call on, every write updates them, which slows down
// a machine with many cores.
func (n *Network) Counters() *Counters { return n.counters.watch() }

// Listen implements net.Network.
func (n *Network) Listen(_ *task.T, addr string) (net.Listener, error) {
	l, err := stdnet.Listen("tcp", addr)
	if err != nil {
		return nil, mapErr("listen", addr, err)
	}
	return &listener{n: n, l: l.(*stdnet.TCPListener), addr: l.Addr().String()}, nil
}

// Dial implements net.Network.
func (n *Network) Dial(t *task.T, addr string, until clock.Instant) (net.Conn, error) {
	d := stdnet.Dialer{Deadline: deadline(t, until)}
	c, err := d.DialContext(context.Background(), "tcp", addr)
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
		cfg.ServerName, _, _ = stdnet.SplitHostPort(addr) // the dial has parsed it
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

// deadline is until as the standard library wants it.
func deadline(t *task.T, until clock.Instant) time.Time {
	if until == clock.Never {
		return time.Time{}
	}
	left := until.Sub(t.Now()) // first, so that a pause between the two clocks cannot make the deadline early
	return time.Now().Add(left)
}

// mapErr says err in the contract's words.
func mapErr(op, addr string, err error) error {
	if err == io.EOF || err == nil {
		return err
	}
	kind := net.ErrReset
	switch {
	case errors.Is(err, net.ErrCut), errors.Is(err, net.ErrClosed):
		return err
	case errors.Is(err, stdnet.ErrClosed):
		kind = net.ErrClosed
	case errors.Is(err, os.ErrDeadlineExceeded), op == "dial" && isTimeout(err):
		kind = net.ErrTimeout
	case errors.Is(err, syscall.EADDRINUSE):
		kind = net.ErrInUse
	case errors.Is(err, syscall.ECONNREFUSED):
		kind = net.ErrRefused
	case errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE), errors.Is(err, io.ErrUnexpectedEOF),
		errors.Is(err, syscall.ETIMEDOUT): // keep-alive gave up: that is no deadline of ours
	default:
		return fmt.Errorf("%s %s: %w", op, addr, err)
	}
	return fmt.Errorf("%s %s: %w", op, addr, kind)
}

func isTimeout(err error) bool {
	var t interface{ Timeout() bool }
	return errors.As(err, &t) && t.Timeout()
}
