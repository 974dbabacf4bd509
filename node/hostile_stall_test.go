package node_test

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/storage/record"
)

func TestAnnouncedRequestsTakeNoMemoryFromOthers(t *testing.T) {
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	r.createTopic("x", 1, nil)
	for range 20 {
		r.raw().send(append(binary.BigEndian.AppendUint32(nil, 65<<20), 0, byte(kmsg.Produce), 0, 3))
	}
	b := batch(t, nil, record.Record{Value: make([]byte, 27_000), Timestamp: time.Now().UnixMilli()})
	if p := r.raw().produced(9, 1, "x", [16]byte{}, 0, b); p.ErrorCode != 0 {
		t.Errorf("produce: code %d", p.ErrorCode)
	}
	if held := r.n.FrameBytes(); held != 0 {
		t.Errorf("%d bytes are held for requests of which 8 bytes arrived", held)
	}
}

// A listener at max.connections still serves other nodes of the cluster. A peer counts as a node only if its
// principal has CLUSTER_ACTION.
func TestAFullListenerServesOnlyAuthorizedNodes(t *testing.T) {
	for superUser, served := range map[string]bool{"User:ANONYMOUS": true, "User:other": false} {
		r := start(t, t.TempDir(), map[string]string{
			"max.connections": "1", "super.users": superUser, "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		}, nil)
		r.raw().ask(kmsg.NewPtrApiVersionsRequest())
		follower := r.raw()
		follower.send(kmsg.NewRequestFormatter(kmsg.FormatterClientID("node-2")).AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1))
		if !served { // the follower is treated as a client, so enough later clients evict it from the queue of waiting connections
			for range 300 {
				w := r.raw()
				w.send(w.frame(kmsg.NewPtrApiVersionsRequest()))
			}
		}
		if _, err := follower.receive(); (err == nil) != served {
			t.Errorf("with super user %s, the follower's request ends with %v", superUser, err)
		}
		r.stop()
	}
}
