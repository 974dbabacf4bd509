package testcluster

import (
	"context"
	"net"

	"seedlog/cmd/internal/harness/rawclient"
	"seedlog/node/peer"
	"seedlog/node/sasl"
)

// Login is the user as which the cluster sends its own requests.
type Login struct{ User, Password string }

// authenticate logs in with SASL/PLAIN on a new connection.
func (l *Login) authenticate(ctx context.Context, conn net.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	_, err := peer.Login(sasl.Plain, sasl.PlainClient(l.User, l.Password), rawclient.New(conn, "seedlog").Request)
	if err != nil {
		// Clients retry after a network error. The password is right, so the cause is a node that has gone or is silent.
		return &net.OpError{Op: "dial", Net: "tcp", Addr: conn.RemoteAddr(), Err: err}
	}
	return nil
}
