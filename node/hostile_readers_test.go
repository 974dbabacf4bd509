package node_test

import (
	"fmt"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// startWithLargeRecords starts a node with a short idle timeout, and with 35 MB in the topic "x".
func startWithLargeRecords(t *testing.T, sink *events) *running {
	r := start(t, t.TempDir(), map[string]string{"connections.max.idle.ms": "3000"}, sink)
	r.createTopic("x", 1, nil)
	c := r.client(kgo.DefaultProduceTopic("x"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer c.Close()
	for range 40 {
		if err := c.ProduceSync(timeout(t), &kgo.Record{Value: make([]byte, 900<<10)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

// sendWithoutReading connects clients that each send 50 requests and read no response. Two thirds of them fetch.
func (r *running) sendWithoutReading(clients int) {
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Version = 9
	for i := range clients {
		w := r.raw()
		var req kmsg.Request = fetchRequest(12, "x", [16]byte{}, 0)
		if i%3 == 0 {
			req = metadata
		}
		for range 50 {
			_ = w.c.SetWriteDeadline(time.Now().Add(stepTimeout))
			if _, err := w.c.Write(w.frame(req)); err != nil {
				r.t.Logf("client %d was sent away already: %v", i, err)
				break
			}
		}
	}
}

// Clients that fetch a lot and never read do not pin the node's memory.
func TestClientsThatNeverRead(t *testing.T) {
	clients := testSize(12, 60)
	r := startWithLargeRecords(t, &newBadClientEvents(t).events)
	defer r.stop()
	grew := peak(func() {
		r.sendWithoutReading(clients)
		// Other clients are served meanwhile.
		r.produce("orders", "v", 10)
		values(t, r.consume("orders", 10), "v", 10)
	})
	t.Logf("%d clients: %d MB", clients, grew>>20)
	if grew > 64<<20 {
		t.Errorf("%d clients that do not read take %d MB", clients, grew>>20)
	}
}

// The node closes such connections, whether or not their responses fit into the kernel's buffers. A stalled write
// has 30 seconds, so this test runs beside others and measures no memory.
func TestClientsThatNeverReadAreDisconnected(t *testing.T) {
	if os.Getenv("SEEDLOG_FULL") == "" {
		t.Skip("NOT TESTED: waits 30 seconds; set SEEDLOG_FULL=1, as .ci/run does")
	}
	t.Parallel()
	clients, sink := 60, newBadClientEvents(t)
	r := startWithLargeRecords(t, &sink.events)
	defer r.stop()
	r.sendWithoutReading(clients)
	deadline := time.Now().Add(stepTimeout)
	for gone := 0; gone < clients; {
		if time.Now().After(deadline) {
			t.Fatalf("%d of %d were sent away", gone, clients)
		}
		<-time.After(50 * time.Millisecond)
		sink.mu.Lock()
		gone = sink.timedOut
		sink.mu.Unlock()
	}
}

// connections.max.idle.ms caps the wait of a fetch, so an abandoned fetch does not stay forever.
func TestAFetchWaitsNoLongerThanAConnectionMayBeIdle(t *testing.T) {
	r := start(t, t.TempDir(), map[string]string{"connections.max.idle.ms": "700"}, nil)
	defer r.stop()
	r.createTopic("x", 1, nil)
	w := r.raw()
	req := fetchRequest(12, "x", [16]byte{}, 0)
	req.MaxWaitMillis, req.MinBytes = 1<<31-1, 1<<20
	began := time.Now()
	if p := w.fetched(req); p.ErrorCode != 0 || len(p.RecordBatches) > 0 {
		t.Errorf("answered with %d and %d bytes", p.ErrorCode, len(p.RecordBatches))
	}
	if d := time.Since(began); d < 600*time.Millisecond {
		t.Errorf("answered after %v", d)
	}
}

// Large frames that stop arriving do not block small requests, even if their announced sizes together exceed
// queued.max.request.bytes.
func TestALargeFrameThatTricklesInHoldsNoMoreThanItself(t *testing.T) {
	r := start(t, t.TempDir(), map[string]string{"queued.max.request.bytes": "8388608", "connections.max.idle.ms": "2000"}, nil)
	defer r.stop()
	r.createTopic("x", 1, nil)
	// The clients announce a megabyte each and send only a few bytes. Together the announced sizes exceed
	// queued.max.request.bytes.
	for range 9 {
		w := r.raw()
		w.send([]byte{0, 0x0f, 0xff, 0xff, 0, 0, 0, 9, 0, 0, 0, 1, 0xff, 0xff, 0})
	}
	// Small requests, including a Produce with a few records, do not count against queued.max.request.bytes.
	w := r.raw()
	if p := w.produced(9, 1, "x", [16]byte{}, 0, batch(t, nil, value("small"))); p.ErrorCode != 0 {
		t.Errorf("produce: code %d", p.ErrorCode)
	}
}

// A request of a hundred bytes can have a response of many megabytes. The node holds at most 256 MiB of unread
// responses, and a client that reads still gets its whole response.
func TestLargeAnswersThatNobodyReadsAreBoundedInSum(t *testing.T) {
	fullOnly(t)
	const clients, groups, each = 50, 16, 900 << 10
	r := start(t, t.TempDir(), map[string]string{"offsets.topic.num.partitions": "1"}, nil)
	defer r.stop()
	c := r.client()
	defer c.Close()
	describe := kmsg.NewPtrDescribeGroupsRequest()
	for i := range groups {
		describe.Groups = append(describe.Groups, fmt.Sprint("g", i))
		groupOfOne(t, c, describe.Groups[i], make([]byte, each))
	}
	before := liveHeap()
	for range clients {
		w := r.raw()
		w.send(w.frame(describe))
		if _, err := w.c.Read(make([]byte, 1)); err != nil { // waits until the response is ready
			t.Fatal(err)
		}
	}
	held := liveHeap() - before
	t.Logf("%d unread answers of %d MB: %d MB", clients, groups*each>>20, held>>20)
	if held > 320<<20 { // the limit is 256 MiB; the margin is for memory that just-closed connections have not released yet
		t.Error("that is more than the bound")
	}
	w := r.raw()
	w.send(w.frame(describe))
	if answer, err := w.receive(); err != nil || len(answer) < groups*each {
		t.Errorf("who reads gets %d bytes: %v", len(answer), err)
	}
}

// groupOfOne creates a stable group with one member, which has the given assignment.
func groupOfOne(t *testing.T, c *kgo.Client, group string, assignment []byte) {
	t.Helper()
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group = group
	join.InstanceID = &group
	join.SessionTimeoutMillis = 600_000
	join.RebalanceTimeoutMillis = 60_000
	join.ProtocolType, join.Protocols = "any", []kmsg.JoinGroupRequestProtocol{{Name: "p"}}
	joined, err := join.RequestWith(timeout(t), c)
	if err != nil || joined.ErrorCode != 0 {
		t.Fatalf("join: %+v, %v", joined, err)
	}
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Group = group
	sync.MemberID = joined.MemberID
	sync.Generation = joined.Generation
	sync.ProtocolType, sync.Protocol = joined.ProtocolType, joined.Protocol
	sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: assignment}}
	if synced, err := sync.RequestWith(timeout(t), c); err != nil || synced.ErrorCode != 0 {
		t.Fatalf("sync: %+v, %v", synced, err)
	}
}

// liveHeap runs the garbage collector, and returns the number of heap bytes still in use.
func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
