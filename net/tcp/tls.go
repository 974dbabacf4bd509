package tcp

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	stdnet "net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

// TLSServer wraps c in the server side of TLS. The connection must have been accepted by this package, and not
// yet read or written.
func TLSServer(c net.Conn, cfg *tls.Config) net.TLSConn { return c.(*conn).startTLS(tls.Server, cfg) }

// TLSClient wraps c in the client side of TLS. The connection must have been dialled by this package, and not
// yet read or written.
func TLSClient(c net.Conn, cfg *tls.Config) net.TLSConn { return c.(*conn).startTLS(tls.Client, cfg) }

// Explained returns c, which must come from TLSServer or TLSClient, with a function that may add the cause to a failure of its handshake.
func Explained(c net.TLSConn, explain func(error) error) net.TLSConn {
	return tlsConn{c.(tlsConn).conn, explain}
}

type tlsConn struct {
	*conn
	explain func(error) error // may be nil
}

func (c *conn) startTLS(side func(stdnet.Conn, *tls.Config) *tls.Conn, cfg *tls.Config) tlsConn {
	c.records = &recordWriter{Conn: c.stream, raw: c.raw}
	c.tls = side(c.records, cfg)
	return tlsConn{conn: c}
}

// Handshake implements net.TLSConn.
func (c tlsConn) Handshake(t *task.T, until clock.Instant) (string, error) {
	err := c.c.SetDeadline(deadline(t, until))
	if err == nil {
		err = c.tls.Handshake()
	}
	if err == nil {
		err = c.c.SetDeadline(time.Time{})
	}
	if err != nil {
		return "", c.handshakeError(err)
	}
	certs := c.tls.ConnectionState().PeerCertificates
	if len(certs) == 0 {
		return "", nil
	}
	subject, err := formatSubject(certs[0].RawSubject)
	if err != nil {
		return "", c.handshakeError(err)
	}
	return subject, nil
}

// HasPeerCertificate implements net.PeerCertifier.
func (c tlsConn) HasPeerCertificate() bool { return len(c.tls.ConnectionState().PeerCertificates) > 0 }

// handshakeError translates the error of a failed handshake. A lost connection, as after a port probe, becomes
// an ordinary network error. A rejection by either side becomes net.ErrHandshake.
func (c tlsConn) handshakeError(err error) error {
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	if _, network := errors.AsType[*stdnet.OpError](err); (network && !isAlert(err)) || errors.Is(err, io.ErrUnexpectedEOF) {
		return mapErr("handshake", c.remote, err)
	}
	if c.explain != nil {
		err = c.explain(err)
	}
	return fmt.Errorf("%w: %w", net.ErrHandshake, err)
}

// isAlert reports whether err is a TLS alert, for which crypto/tls exports no type.
func isAlert(err error) bool {
	op, ok := errors.AsType[*stdnet.OpError](err)
	return ok && (op.Op == "remote error" || op.Op == "local error")
}

// recordWriter is the socket as crypto/tls sees it. It sends all TLS records of one write in a single system
// call, where crypto/tls would make a call for each 16 KiB.
type recordWriter struct {
	stdnet.Conn
	raw     syscall.RawConn
	closing atomic.Bool
	pacer   pacer // only the reading task uses it

	mu    sync.Mutex // keeps records in order, because reading can write alerts and key updates
	batch *[]byte    // collects records during encrypt
	first func()     // runs before the next write, once
}

// BeforeNextWrite arranges for f to run once, before the next write to the socket. It is for a crypto/tls
// callback that temporarily modifies the ClientHello, and must undo that before the server answers. Such a
// callback finds w in ClientHelloInfo.Conn.
func (w *recordWriter) BeforeNextWrite(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.first = f
}

var recordPool = sync.Pool{New: func() any {
	b := make([]byte, 0, copyBytes+1024) // the extra 1024 bytes are for TLS record headers and authentication tags
	return &b
}}

// encrypt writes plaintext to the TLS connection `secure`, which must have w as its socket.
func (w *recordWriter) encrypt(secure *tls.Conn, plaintext []byte) error {
	if err := secure.Handshake(); err != nil { // handshake records must be sent at once, not batched
		return err
	}
	if cap(plaintext) <= smallCopyBytes { // memory is short, and a small buffer normally yields only one record
		_, err := secure.Write(plaintext)
		return err
	}
	batch := recordPool.Get().(*[]byte)
	defer recordPool.Put(batch)
	*batch = (*batch)[:0]
	w.mu.Lock()
	w.batch = batch
	w.mu.Unlock()

	_, err := secure.Write(plaintext)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.batch = nil
	if err == nil {
		_, err = w.send(*batch)
	}
	return err
}

func (w *recordWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.first != nil {
		w.first()
		w.first = nil
	}
	if w.batch == nil {
		return w.send(p)
	}
	*w.batch = append(*w.batch, p...)
	return len(p), nil
}

func (w *recordWriter) send(p []byte) (int, error) {
	if !w.closing.Load() {
		return w.Conn.Write(p)
	}
	// The connection is closing, so p is the close_notify alert. It is not worth waiting for.
	w.sendIfRoom(p)
	return 0, stdnet.ErrClosed
}

// beginClose keeps tls.Conn.Close from waiting for a peer that does not read.
func (w *recordWriter) beginClose() {
	w.closing.Store(true)
	if w.mu.TryLock() {
		w.mu.Unlock()
	} else {
		w.Conn.Close() // ends the write in progress
	}
}
