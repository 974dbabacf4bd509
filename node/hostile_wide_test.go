package node_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// wideFetch returns a Fetch that lists partition 0 of topic "x" 65,536 times.
func wideFetch(wait time.Duration) *kmsg.FetchRequest {
	req := fetchRequest(11, "x", [16]byte{}, 0)
	req.MaxWaitMillis = int32(wait.Milliseconds())
	parts := &req.Topics[0].Partitions
	for len(*parts) < 1<<16 {
		*parts = append(*parts, *parts...)
	}
	return req
}

// Waiting fetches of thousands of partitions share one memory budget. Each gets its response, and other
// clients are served meanwhile.
func TestWideFetchesThatWaitShareTheirMemory(t *testing.T) {
	fullOnly(t)
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	r.createTopic("x", 1, nil)
	clients := make([]*raw, 12)
	for i := range clients {
		clients[i] = r.raw()
	}
	frame := clients[0].frame(wideFetch(time.Second))
	grew := peak(func() {
		for _, w := range clients {
			w.send(frame)
		}
		r.raw().ask(kmsg.NewPtrMetadataRequest())
		for _, w := range clients {
			if _, err := w.receive(); err != nil {
				t.Error(err)
			}
		}
	})
	t.Logf("%d MB", grew>>20)
	if grew > 300<<20 {
		t.Errorf("%d clients take %d MB", len(clients), grew>>20)
	}
}

// Requests with many partitions release their memory whether they succeed or are rejected. The test sends them
// six times, by when a leak would have used up the memory budget and blocked a request forever.
func TestWideRequestsGiveBackWhatTheyHeld(t *testing.T) {
	fullOnly(t)
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	r.createTopic("x", 1, nil)
	produce := kmsg.NewPtrProduceRequest()
	produce.Version = 9
	produce.Acks = -1
	produce.TimeoutMillis = 1000
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic, topic.Partitions = "x", make([]kmsg.ProduceRequestTopicPartition, 50_000)
	produce.Topics = append(produce.Topics, topic)
	fetch := wideFetch(0)
	w := r.raw()
	for range testSize(1, 6) {
		answers := w.ask(produce).(*kmsg.ProduceResponse).Topics[0].Partitions
		if last := answers[len(answers)-1]; len(answers) != 50_000 || last.ErrorCode != kerr.InvalidRecord.Code {
			t.Fatalf("%d answers, the last with %d", len(answers), last.ErrorCode)
		}
		if n := len(w.ask(fetch).(*kmsg.FetchResponse).Topics[0].Partitions); n != 1<<16 {
			t.Fatalf("%d partitions", n)
		}
		for _, req := range []kmsg.Request{produce, fetch} {
			bad := r.raw()
			frame := bad.frame(req)
			// Make the request malformed: this byte is a tagged field count in the Produce, and part of the rack's length in the Fetch.
			frame[len(frame)-2] ^= 0xff
			bad.send(frame)
			if _, err := bad.receive(); err == nil {
				t.Fatalf("%s: an answer to a frame that is damaged", kmsg.NameForKey(req.Key()))
			}
		}
	}
}

// A long topic name is stored once, not for each of thousands of partitions.
func TestALongNameIsNotMultiplied(t *testing.T) {
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	r.createTopic("x", 1, nil)
	r.raw().find("g")
	long := strings.Repeat("a", 32_000)
	fetch := fetchRequest(7, long, [16]byte{}, 0)
	fetch.SessionEpoch, fetch.MaxWaitMillis = 0, 0 // ask for a fetch session; the broker declines, as a session would keep the long name
	one := fetch.Topics[0].Partitions[0]
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Version = 2
	commit.Group = long
	commit.Generation = -1
	ct := kmsg.NewOffsetCommitRequestTopic()
	ct.Topic = "x"
	for i := range int32(20_000) {
		one.Partition = i
		fetch.Topics[0].Partitions = append(fetch.Topics[0].Partitions, one)
		ct.Partitions = append(ct.Partitions, kmsg.NewOffsetCommitRequestTopicPartition())
	}
	commit.Topics = append(commit.Topics, ct)
	w := r.raw()
	for _, c := range []struct {
		req  kmsg.Request
		want int16
		code func(kmsg.Response) int16
	}{
		{fetch, kerr.UnknownTopicOrPartition.Code, func(r kmsg.Response) int16 {
			return r.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode
		}},
		{commit, kerr.InvalidCommitOffsetSize.Code, func(r kmsg.Response) int16 {
			return r.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
		}},
	} {
		what := kmsg.NameForKey(c.req.Key())
		grew := peak(func() {
			if code := c.code(w.ask(c.req)); code != c.want {
				t.Errorf("%s is answered with %d, want %d", what, code, c.want)
			}
		})
		t.Logf("%s: %d MB", what, grew>>20)
		if grew > 128<<20 {
			t.Errorf("%s takes %d MB", what, grew>>20)
		}
	}
}
