package main

import (
	"encoding/binary"
	"errors"
	"io"
	"log"
	"net"
	"net/netip"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// waitMax bounds every wait for a broker.
const waitMax = 2 * time.Minute

// A login is a SASL/PLAIN principal. The zero value does not authenticate.
type login struct {
	user, password string
	// controller selects the controller listener, whose port follows the broker's.
	controller bool
}

// dial connects and authenticates. If authentication fails, it returns no connection and the
// response that reported the failure, if any.
func dial(addr string, l login) (net.Conn, kmsg.Response) {
	if l.controller {
		broker := netip.MustParseAddrPort(addr)
		addr = netip.AddrPortFrom(broker.Addr(), broker.Port()+1).String()
	}
	conn, err := net.DialTimeout("tcp", addr, waitMax)
	if err != nil {
		log.Fatal(err)
	}
	if l == (login{}) {
		return conn, nil
	}
	for _, req := range []kmsg.Request{
		&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"},
		&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("\x00" + l.user + "\x00" + l.password)},
	} {
		if resp := roundTrip(conn, req); !succeeded(resp) {
			conn.Close()
			return nil, resp
		}
	}
	return conn, nil
}

// roundTrip returns nil if the broker closes the connection.
func roundTrip(conn net.Conn, req kmsg.Request) kmsg.Response {
	frame, err := exchange(conn, kmsg.NewRequestFormatter(kmsg.FormatterClientID("differential")).AppendRequest(nil, req, 1))
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return nil
	}
	resp, headerSize := req.ResponseKind(), 4
	if resp.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
		headerSize++ // an empty list of tags
	}
	if err == nil {
		err = resp.ReadFrom(frame[headerSize:])
	}
	if err != nil {
		log.Fatalf("%s: %s v%d: %v", conn.RemoteAddr(), kmsg.NameForKey(req.Key()), req.GetVersion(), err)
	}
	return resp
}

func exchange(conn net.Conn, request []byte) ([]byte, error) {
	if err := conn.SetDeadline(time.Now().Add(waitMax)); err != nil {
		return nil, err
	}
	if _, err := conn.Write(request); err != nil {
		return nil, err
	}
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	response := make([]byte, size)
	_, err := io.ReadFull(conn, response)
	return response, err
}
