package net

import (
	"errors"

	"seedlog/clock"
	"seedlog/clock/task"
)

// ErrHandshake means that one side rejected the other's certificate or TLS parameters.
var ErrHandshake = errors.New("TLS handshake failed")

// TLS encrypts connections with a fixed set of certificates. Its methods take over a
// connection that has not been used yet, and do not wait.
type TLS interface {
	// Server wraps an accepted connection.
	Server(c Conn) TLSConn
	// Client wraps a connection that was dialled to addr, "host:port".
	Client(c Conn, addr string) TLSConn
}

// TLSConn is an encrypted connection.
type TLSConn interface {
	Conn
	// Handshake must succeed before Read or Write is called. It returns the subject of the
	// peer's certificate in the format of RFC 2253, or "" if the peer sent none.
	Handshake(t *task.T, until clock.Instant) (subject string, err error)
}
