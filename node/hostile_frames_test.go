package node_test

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/event"
	"seedlog/storage/record"
)

// A waiting fetch of thousands of partitions releases its request memory, so it does not block a producer.
// queued.max.request.bytes is set so low that the Fetch and the Produce do not both fit.
func TestAFetchThatWaitsHoldsNoFrame(t *testing.T) {
	r := start(t, t.TempDir(), map[string]string{"queued.max.request.bytes": "65536"}, nil)
	defer r.stop()
	r.createTopic("x", 1, nil)
	r.createTopic("y", 1, nil)
	for _, version := range []int16{4, 11, 12} {
		wide := fetchRequest(version, "x", [16]byte{}, 0)
		wide.Rack, wide.MaxWaitMillis = "a", int32(2*stepTimeout/time.Millisecond)
		p := wide.Topics[0].Partitions[0]
		for range 2500 {
			wide.Topics[0].Partitions = append(wide.Topics[0].Partitions, p)
		}
		slow := r.raw()
		slow.send(slow.frame(wide))
		w := r.raw()
		for range 3 { // repeat, because the first Produce may reach the broker before the Fetch does
			b := batch(t, nil, record.Record{Value: make([]byte, 40_000), Timestamp: time.Now().UnixMilli()})
			if p := w.produced(9, -1, "y", [16]byte{}, 0, b); p.ErrorCode != 0 {
				t.Fatalf("fetch version %d: produce is answered with %d", version, p.ErrorCode)
			}
		}
	}
}

// A waiting JoinGroup with a large subscription releases its request memory.
func TestAJoinThatWaitsHoldsNoFrame(t *testing.T) {
	r := start(t, t.TempDir(), map[string]string{"queued.max.request.bytes": "65536", "group.initial.rebalance.delay.ms": "600000"}, nil)
	defer r.stop()
	r.createTopic("y", 1, nil)
	r.raw().find("g")
	join := kmsg.NewPtrJoinGroupRequest()
	join.Version = 3
	join.Group = "g"
	join.ProtocolType = "consumer"
	join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = 60_000, 60_000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: make([]byte, 40_000)}}
	member := r.raw()
	member.send(member.frame(join))
	w := r.raw()
	for range 3 { // repeat, because the first Produce may reach the broker before the JoinGroup does
		b := batch(t, nil, record.Record{Value: make([]byte, 40_000), Timestamp: time.Now().UnixMilli()})
		if p := w.produced(9, -1, "y", [16]byte{}, 0, b); p.ErrorCode != 0 {
			t.Fatalf("produce is answered with %d", p.ErrorCode)
		}
	}
}

// An address cannot exceed max.connections.per.ip, and its existing connections keep working.
func TestConnectionsPerAddressAreLimited(t *testing.T) {
	sink := newBadClientEvents(t)
	sink.on = func(e event.Event) bool { _, ok := e.(event.AcceptFailed); return ok }
	r := start(t, t.TempDir(), map[string]string{"max.connections.per.ip": "2"}, &sink.events)
	defer r.stop()
	metadata := func() kmsg.Request { return kmsg.NewPtrMetadataRequest() }
	first, second := r.raw(), r.raw()
	first.ask(metadata())
	second.ask(metadata())
	third := r.raw()
	_ = third.c.SetReadDeadline(time.Now().Add(stepTimeout))
	if _, err := third.c.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a third connection: %v", err)
	}
	second.ask(metadata())
}
