package node_test

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/event"
)

// FuzzRequest sends an arbitrary body with a supported key and version to a running node. The node must send a
// valid response or close the connection, and must not report an internal error.
func FuzzRequest(f *testing.F) {
	for _, k := range listed {
		for version := k[1]; version <= k[2]; version++ {
			f.Add(k[0], version, filled(k[0], version).AppendTo(nil))
		}
	}
	for key, sample := range samples([16]byte{1}) {
		f.Add(key, int16(4), withVersion(sample(), 4).AppendTo(nil))
	}
	var mu sync.Mutex
	var failure error
	sink := &events{t: f, on: func(e event.Event) bool {
		var fields event.Fields
		e.Fields(&fields)
		mu.Lock()
		defer mu.Unlock()
		for _, x := range fields.List {
			failure = errors.Join(failure, errors.New(e.Name()+" "+x.Key+"="+x.Text))
		}
		return true
	}}
	r := start(f, f.TempDir(), nil, sink)
	f.Cleanup(r.stop)
	r.createTopic("x", 1, nil)
	r.createTopic("orders", 1, nil)
	f.Fuzz(func(t *testing.T, key, version int16, body []byte) {
		if !isListed(key, version) || len(body) > 60<<10 {
			return
		}
		c, err := net.Dial("tcp", r.addr)
		if err != nil {
			t.Fatal(err)
		}
		_ = c.(*net.TCPConn).SetLinger(0)
		defer c.Close()
		req := withVersion(kmsg.RequestForKey(key), version)
		if _, err := c.Write(requestFrame(req, body)); err != nil {
			t.Fatal(err)
		}
		checkAnswer(t, c, req)
		mu.Lock()
		defer mu.Unlock()
		if failure != nil {
			t.Fatal(failure)
		}
	})
}

func isListed(key, version int16) bool {
	for _, k := range listed {
		if k[0] == key {
			return version >= k[1] && version <= k[2]
		}
	}
	return false
}

func withVersion(req kmsg.Request, version int16) kmsg.Request {
	req.SetVersion(version)
	return req
}

// requestFrame returns a frame with the header of req and the given body.
func requestFrame(req kmsg.Request, body []byte) []byte {
	b := make([]byte, 4, 32+len(body))
	b = binary.BigEndian.AppendUint16(b, uint16(req.Key()))
	b = binary.BigEndian.AppendUint16(b, uint16(req.GetVersion()))
	b = append(b, 0, 0, 0, 7, 0xff, 0xff)
	if req.IsFlexible() {
		b = append(b, 0)
	}
	b = append(b, body...)
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b
}

// checkAnswer checks that the node responds to req or closes the connection. A timeout is accepted too for a
// request that can block, such as Fetch.
func checkAnswer(t *testing.T, c net.Conn, req kmsg.Request) {
	waits := req.Key() == int16(kmsg.Fetch) || req.Key() == int16(kmsg.JoinGroup) || req.Key() == int16(kmsg.SyncGroup)
	within := stepTimeout
	switch {
	case waits:
		within = 20 * time.Millisecond
	case req.Key() == int16(kmsg.Produce): // acks=0 has no response
		within = time.Second
	}
	_ = c.SetReadDeadline(time.Now().Add(within))
	var size [4]byte
	_, err := io.ReadFull(c, size[:])
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() && within == stepTimeout {
		t.Fatal("neither an answer nor the end of the connection")
	}
	if err != nil {
		return
	}
	b := make([]byte, binary.BigEndian.Uint32(size[:]))
	_ = c.SetReadDeadline(time.Now().Add(stepTimeout))
	if _, err := io.ReadFull(c, b); err != nil {
		t.Fatal(err)
	}
	b = b[4:]
	if req.IsFlexible() && req.Key() != int16(kmsg.ApiVersions) {
		b = b[1:]
	}
	resp := req.ResponseKind()
	if err := resp.ReadFrom(b); err != nil {
		t.Fatalf("the answer does not decode: %v", err)
	}
}
