package tlsconfig

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	stdnet "net"
	"slices"

	"seedlog/cmd/internal/adapter/security/keystore"
	"seedlog/net"
)

// CheckClientCertificate implements net.TLSInspector.
func (c *Config) CheckClientCertificate() error {
	return anyPair(c.pairs, func(leaf *x509.Certificate) error { return cmp.Or(checkValidity(leaf), checkClientUse(leaf)) })
}

// CheckServer implements net.TLSInspector with a handshake in memory.
func (c *Config) CheckServer(server net.TLS, host string) error {
	// A handshake has far fewer writes than these buffers hold, so no write blocks.
	up := make(chan []byte, 256)
	down := make(chan []byte, 256)
	accepted := make(chan error)
	other := server.(*Config)
	go func() {
		err := tls.Server(&memoryConn{in: up, out: down}, other.tls).Handshake()
		close(down)
		accepted <- err
	}()
	err := tls.Client(&memoryConn{in: down, out: up}, c.client(host, host != "" && c.verifiesHosts())).Handshake()
	close(up)
	// Prefer the error of the side that rejected the handshake. The other side only sees a TLS alert.
	if _, alert := errors.AsType[*stdnet.OpError](err); alert || err == nil {
		err = cmp.Or(<-accepted, err)
	} else {
		<-accepted
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		err = validityError(invalid.Cert)
		if invalid.Cert.IsCA && isSelfIssued(invalid.Cert) && anyPair(other.pairs, checkValidity) == nil {
			return fmt.Errorf("%w: %w", net.ErrUnsupportedCertificate, err)
		}
	}
	if err != nil && slices.ContainsFunc(other.pairs, signedWithSHA1) {
		return fmt.Errorf("%w: %w", net.ErrUnsupportedCertificate, err)
	}
	return err
}

func isSelfIssued(cert *x509.Certificate) bool { return bytes.Equal(cert.RawSubject, cert.RawIssuer) }

// signedWithSHA1 reports whether the chain has a SHA-1 signature. It ignores a root, whose own signature is
// never verified.
func signedWithSHA1(pair keystore.KeyPair) bool {
	return slices.ContainsFunc(pair.Chain, func(cert *x509.Certificate) bool {
		return !isSelfIssued(cert) && (cert.SignatureAlgorithm == x509.SHA1WithRSA || cert.SignatureAlgorithm == x509.ECDSAWithSHA1)
	})
}

// memoryConn is a buffered in-memory connection for a handshake. net.Pipe has no buffer, so it would deadlock
// if one side sent an alert while the other was still writing.
type memoryConn struct {
	stdnet.Conn
	in     <-chan []byte
	out    chan<- []byte
	unread []byte
}

func (c *memoryConn) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		var open bool
		c.unread, open = <-c.in
		if !open {
			return 0, io.EOF
		}
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *memoryConn) Write(p []byte) (int, error) {
	select {
	case c.out <- bytes.Clone(p):
		return len(p), nil
	default:
		return 0, io.ErrShortWrite
	}
}
