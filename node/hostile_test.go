package node_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/api/apitest"
	"seedlog/node/event"
)

// badClientEvents counts the events that report a misbehaving client.
type badClientEvents struct {
	events
	malformed, closed, timedOut int
}

func newBadClientEvents(t *testing.T) *badClientEvents {
	c := &badClientEvents{events: events{t: t}}
	c.all = func(e event.Event) {
		switch e := e.(type) {
		case event.RequestMalformed:
			c.malformed++
		case event.ConnectionClosed:
			if e.Bad {
				c.closed++
			}
			if strings.Contains(e.Reason, "i/o timeout") || e.Reason == "idle" {
				c.timedOut++
			}
		}
	}
	return c
}

// filled returns a valid request with every field set. Its timeouts are one millisecond.
func filled(key, version int16) kmsg.Request {
	req := apitest.Filled(key, version, 1)
	if q, ok := req.(*kmsg.JoinGroupRequest); ok {
		q.Group = "" // an empty group ID makes the request fail at once, whereas a valid join would wait for other members
	}
	return req
}

// abrupt returns a connection that closes with a reset, so it leaves no socket in TIME_WAIT.
func (r *running) abrupt() *net.TCPConn {
	r.t.Helper()
	c, err := net.Dial("tcp", r.addr)
	if err != nil {
		r.t.Fatal(err)
	}
	tc := c.(*net.TCPConn)
	_ = tc.SetLinger(0)
	return tc
}

// The test truncates each supported request to every possible length, and sends each prefix as a complete
// frame. Each time, the node must close the connection without a response, and emit an event.
func TestEveryPrefixOfEveryRequestIsRefused(t *testing.T) {
	sink := newBadClientEvents(t)
	r := start(t, t.TempDir(), nil, &sink.events)
	r.createTopic("x", 1, nil)
	sent, answered := 0, map[string]int{}
	for _, k := range listed {
		for _, version := range versionsToTruncate(k[1], k[2]) {
			whole := kmsg.NewRequestFormatter(kmsg.FormatterClientID("p")).AppendRequest(nil, filled(k[0], version), 7)
			for length := 4; length < len(whole); length++ {
				b := bytes.Clone(whole[:length])
				binary.BigEndian.PutUint32(b, uint32(length-4))
				c := r.abrupt()
				if _, err := c.Write(b); err != nil {
					t.Fatal(err)
				}
				sent++
				reply, err := (&raw{t: t, c: c}).receive()
				var timeout net.Error
				switch {
				case errors.As(err, &timeout) && timeout.Timeout():
					t.Errorf("%s %d cut to %d of %d: neither answer nor end", kmsg.NameForKey(k[0]), version, length, len(whole))
				case err == nil:
					answered[fmt.Sprintf("%s %d: %d of %d", kmsg.NameForKey(k[0]), version, length, len(whole))] = len(reply)
				}
				c.Close()
			}
		}
	}
	t.Logf("%d prefixes", sent)
	for what, n := range answered {
		t.Errorf("%s bytes: answered with %d", what, n)
	}
	r.stop() // stop before counting, because an event may follow the close of its connection
	sink.mu.Lock()
	defer sink.mu.Unlock()
	if sink.closed < sent {
		t.Errorf("%d connections ended with a complaint, %d prefixes were sent", sink.closed, sent)
	}
}

// Random bytes, alone or after a valid header, never stop the node.
func TestRandomBytesAreRefused(t *testing.T) {
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	rnd := rand.New(rand.NewPCG(3, 9))
	for i := range 1500 {
		b := make([]byte, 4+rnd.IntN(600))
		for j := range b {
			b[j] = byte(rnd.Uint32())
		}
		if i%3 > 0 {
			k := listed[rnd.IntN(len(listed))]
			binary.BigEndian.PutUint32(b, uint32(len(b)-4))
			head := binary.BigEndian.AppendUint16(nil, uint16(k[0]))
			head = binary.BigEndian.AppendUint16(head, uint16(k[1]+int16(rnd.IntN(int(k[2]-k[1])+1))))
			head = append(head, 0, 0, 0, 1, 0xff, 0xff, 0)
			copy(b[4:], head)
		}
		if i%3 == 2 { // a real request with a few bytes changed
			k := listed[rnd.IntN(len(listed))]
			version := k[1] + int16(rnd.IntN(int(k[2]-k[1])+1))
			b = kmsg.NewRequestFormatter().AppendRequest(nil, filled(k[0], version), 7)
			for range 1 + rnd.IntN(4) {
				b[8+rnd.IntN(len(b)-8)] = byte(rnd.Uint32())
			}
		}
		r.sendAndAwaitClose(b)
	}
	// Use a new topic, because a corrupted request above may have been a valid deletion of an existing one.
	r.createTopic("afterwards", 1, nil)
	r.produce("afterwards", "v", 10)
	values(t, r.consume("afterwards", 10), "v", 10)
}

// sendAndAwaitClose sends the bytes on a new connection and ends its stream. The node must then close the connection.
func (r *running) sendAndAwaitClose(b []byte) {
	r.t.Helper()
	c := r.abrupt()
	_, _ = c.Write(b)
	_ = c.CloseWrite()
	_ = c.SetReadDeadline(time.Now().Add(stepTimeout))
	var sink [4096]byte
	for {
		if _, err := c.Read(sink[:]); err != nil {
			var timeout net.Error
			if errors.As(err, &timeout) && timeout.Timeout() {
				r.t.Fatalf("bytes %x: the connection stays open", b)
			}
			break
		}
	}
	c.Close()
}

// versionsToTruncate returns the versions of a request whose prefixes are sent: the newest, or all with SEEDLOG_FULL.
func versionsToTruncate(oldest, newest int16) (versions []int16) {
	for version := int16(testSize(int(newest), int(oldest))); version <= newest; version++ {
		versions = append(versions, version)
	}
	return versions
}
