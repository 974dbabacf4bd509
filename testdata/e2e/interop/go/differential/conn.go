package main

import (
	"context"
	"errors"
	"log"
	"net"
	"net/netip"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"seedlog-interop/wire"
)

// waitMax bounds every wait for a broker.
const waitMax = 2 * time.Minute

// A login holds the SASL credentials with which dial authenticates. With the zero value, dial skips
// authentication.
type login struct {
	user, password string
	// controller selects the active controller's listener.
	controller bool
	// token means that user and password are those of a delegation token, for SCRAM-SHA-256.
	token bool
}

// dial connects and authenticates. If authentication fails, it returns no connection and the
// response that reported the failure, if any.
func (b *broker) dial() (*wire.Conn, kmsg.Response) {
	addr := b.addr
	l := b.login
	if l.controller {
		// The ports after the broker's are those of the combined node 1, or of the dedicated controllers 101 to 103.
		broker := netip.MustParseAddrPort(addr)
		addr = netip.AddrPortFrom(broker.Addr(), broker.Port()+uint16(b.active%100)).String()
	}
	socket, err := net.DialTimeout("tcp", addr, waitMax)
	if err != nil {
		log.Fatal(err)
	}
	conn := wire.NewConn(socket, "differential")
	if l == (login{}) {
		return conn, nil
	}
	if refusal, ok := authenticate(conn, l); !ok {
		conn.Close()
		return nil, refusal
	}
	return conn, nil
}

func authenticate(conn *wire.Conn, l login) (refusal kmsg.Response, ok bool) {
	mechanism := plain.Auth{User: l.user, Pass: l.password}.AsMechanism()
	if l.token {
		mechanism = scram.Auth{User: l.user, Pass: l.password, IsToken: true}.AsSha256Mechanism()
	}
	if resp := roundTrip(conn, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism.Name()}); !succeeded(resp) {
		return resp, false
	}
	session, message, err := mechanism.Authenticate(context.Background(), "")
	for done := false; err == nil && !done; {
		resp := roundTrip(conn, &kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: message})
		if !succeeded(resp) {
			return resp, false
		}
		done, message, err = session.Challenge(resp.(*kmsg.SASLAuthenticateResponse).SASLAuthBytes)
	}
	if err != nil {
		log.Fatalf("%s: %s: %v", conn.RemoteAddr(), mechanism.Name(), err)
	}
	return nil, true
}

// roundTrip sends req and returns the response, or nil if the broker closes the connection.
func roundTrip(conn *wire.Conn, req kmsg.Request) kmsg.Response {
	if conn.SetDeadline(time.Now().Add(waitMax)) != nil {
		return nil
	}
	resp, err := conn.Request(req)
	if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, wire.ErrMalformed) {
		log.Fatalf("%s: %s v%d: %v", conn.RemoteAddr(), kmsg.NameForKey(req.Key()), req.GetVersion(), err)
	}
	if err != nil {
		return nil
	}
	return resp
}
