package wire

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/storage"
	"seedlog/storage/record"
)

// noTags is a cmp option that compares kmsg.Tags only by their count. That is enough for messages without
// unknown tags.
var noTags = cmp.Comparer(func(a, b kmsg.Tags) bool { return a.Len() == b.Len() })

// someTags returns tagged fields that no schema defines.
func someTags() (tags kmsg.Tags) {
	tags.Set(90, []byte("one"))
	tags.Set(200, make([]byte, 300))
	return tags
}

func TestProduceRequestsDecodeAsKmsgEncodesThem(t *testing.T) {
	for version := int16(3); version <= 13; version++ {
		req := kmsg.NewPtrProduceRequest()
		req.Version = version
		req.Acks = -1
		req.TimeoutMillis = 1234
		req.TransactionID = new("txn")
		for topic, count := range []int{2, 1} {
			rt := kmsg.NewProduceRequestTopic()
			rt.Topic, rt.TopicID = []string{"orders", "events"}[topic], [16]byte{byte(topic + 1)}
			for p := range count {
				rp := kmsg.NewProduceRequestTopicPartition()
				rp.Partition, rp.Records = int32(p), bytes.Repeat([]byte{byte(p + 1)}, 70)
				rp.UnknownTags = someTags()
				rt.Partitions = append(rt.Partitions, rp)
			}
			rt.UnknownTags = someTags()
			req.Topics = append(req.Topics, rt)
		}
		req.UnknownTags = someTags()
		body := req.AppendTo(nil)
		var got ProduceRequest[struct{}]
		if err := got.Decode(body, version, PartitionsMax); err != nil {
			t.Fatalf("version %d: %v", version, err)
		}
		if got.Acks != -1 || got.TimeoutMs != 1234 || !got.Transactional || len(got.Topics) != 2 || len(got.Parts) != 3 {
			t.Fatalf("version %d: decoded %+v", version, got)
		}
		if (version < 13 && string(got.Topics[1].RawName) != "events") || (version >= 13 && got.Topics[1].ID != ([16]byte{2})) {
			t.Errorf("version %d: second topic is %+v", version, got.Topics[1])
		}
		if p := got.Parts[1]; p.Index != 1 || p.Topic != 0 || !bytes.Equal(p.Records, bytes.Repeat([]byte{2}, 70)) {
			t.Errorf("version %d: second partition is %+v", version, p)
		}
		refusesPrefixes(t, body, func(b []byte) error { return new(ProduceRequest[struct{}]).Decode(b, version, PartitionsMax) })
	}
}

// refusesPrefixes checks that decode fails for every truncation of body.
func refusesPrefixes(t *testing.T, body []byte, decode func([]byte) error) {
	t.Helper()
	for n := range len(body) {
		if decode(body[:n:n]) == nil {
			t.Fatalf("a prefix of %d of %d bytes decodes", n, len(body))
		}
	}
}

func TestProduceRepliesDecodeWithKmsg(t *testing.T) {
	for version := int16(3); version <= 13; version++ {
		q := ProduceRequest[struct{}]{Version: version}
		q.Topics = []ProduceTopic{{Name: "orders", ID: [16]byte{1}, Count: 2}, {Name: "events", ID: [16]byte{2}, Count: 1}}
		q.Parts = []ProducePart[struct{}]{
			{Index: 0, ProduceResult: ProduceResult{BaseOffset: 7, AppendTimeMs: -1, LogStart: 3}},
			{Index: 1, ProduceResult: ProduceResult{Code: 87, BaseOffset: -1, AppendTimeMs: -1, LogStart: -1, Message: "bad",
				RecordErrors: []record.RecordError{{Index: 4, Message: "no key"}, {Index: 9, Message: "too old"}}}},
			{Index: 5, ProduceResult: ProduceResult{Code: 6, BaseOffset: -1, AppendTimeMs: -1, LogStart: -1, Leader: 2, LeaderEpoch: 8, HasLeader: true}},
		}
		want := kmsg.NewPtrProduceResponse()
		want.Version = version
		for i, parts := range [][]ProducePart[struct{}]{q.Parts[:2], q.Parts[2:]} {
			rt := kmsg.NewProduceResponseTopic()
			if version >= 13 {
				rt.TopicID = q.Topics[i].ID
			} else {
				rt.Topic = q.Topics[i].Name
			}
			for _, p := range parts {
				rt.Partitions = append(rt.Partitions, wantProduced(version, &p))
			}
			want.Topics = append(want.Topics, rt)
		}
		if version >= 10 {
			b := kmsg.NewProduceResponseBroker()
			b.NodeID = 2
			b.Host = "there"
			b.Port = 9093
			b.Rack = new("r1")
			want.Brokers = append(want.Brokers, b)
		}
		buf := q.Encode(nil, []Endpoint{{NodeID: 2, Host: "there", Port: 9093, Rack: "r1"}})
		got := kmsg.NewPtrProduceResponse()
		got.Version = version
		if err := got.ReadFrom(buf); err != nil {
			t.Fatalf("version %d: %v", version, err)
		}
		if diff := cmp.Diff(want, got, noTags); diff != "" {
			t.Errorf("version %d: -want +got\n%s", version, diff)
		}
		if again := want.AppendTo(nil); !bytes.Equal(again, buf) {
			t.Errorf("version %d: kmsg encodes %x, we %x", version, again, buf)
		}
	}
}

func wantProduced(version int16, p *ProducePart[struct{}]) kmsg.ProduceResponseTopicPartition {
	rp := kmsg.NewProduceResponseTopicPartition()
	rp.Partition = p.Index
	rp.ErrorCode = p.Code
	rp.BaseOffset = p.BaseOffset
	rp.LogAppendTime = p.AppendTimeMs
	if version >= 5 {
		rp.LogStartOffset = p.LogStart
	}
	if version >= 8 {
		if p.Message != "" {
			rp.ErrorMessage = &p.Message
		}
		for _, b := range p.RecordErrors {
			re := kmsg.NewProduceResponseTopicPartitionErrorRecord()
			re.RelativeOffset, re.ErrorMessage = b.Index, new(b.Message)
			rp.ErrorRecords = append(rp.ErrorRecords, re)
		}
	}
	if version >= 10 && p.HasLeader {
		rp.CurrentLeader.LeaderID, rp.CurrentLeader.LeaderEpoch = p.Leader, p.LeaderEpoch
	}
	return rp
}

func TestFetchRequestsDecodeAsKmsgEncodesThem(t *testing.T) {
	for version := int16(4); version <= 18; version++ {
		req := kmsg.NewPtrFetchRequest()
		req.Version = version
		req.MaxWaitMillis = 500
		req.MinBytes = 1
		req.MaxBytes = 1 << 20
		req.IsolationLevel = 1
		req.SessionID = 77
		req.SessionEpoch = 3
		req.Rack = "r1"
		req.ReplicaID = -1
		rt := kmsg.NewFetchRequestTopic()
		rt.Topic, rt.TopicID = "orders", [16]byte{9}
		rp := kmsg.NewFetchRequestTopicPartition()
		rp.Partition = 3
		rp.CurrentLeaderEpoch = 4
		rp.FetchOffset = 4730
		rp.LastFetchedEpoch = 2
		rp.LogStartOffset, rp.PartitionMaxBytes = 1, 1<<19
		rp.HighWatermark = 4700
		rp.ReplicaDirectoryID, rp.UnknownTags = [16]byte{5}, someTags()
		rt.UnknownTags, req.UnknownTags = someTags(), someTags()
		req.ClusterID = new("cluster")
		req.ReplicaState.ID = 6
		req.ReplicaState.Epoch = 66
		rt.Partitions = append(rt.Partitions, rp)
		req.Topics = append(req.Topics, rt)
		ft := kmsg.NewFetchRequestForgottenTopic()
		ft.Topic = "events"
		ft.TopicID = [16]byte{8}
		ft.Partitions = []int32{1, 2}
		req.ForgottenTopics = append(req.ForgottenTopics, ft)
		body := req.AppendTo(nil)
		var got FetchRequest
		if err := got.Decode(body, version); err != nil {
			t.Fatalf("version %d: %v", version, err)
		}
		checkFetchRequest(t, version, &got)
		refusesPrefixes(t, body, func(b []byte) error { return new(FetchRequest).Decode(b, version) })
	}
}

func checkFetchRequest(t *testing.T, version int16, got *FetchRequest) {
	t.Helper()
	want := FetchPart{FetchKey: FetchKey{Index: 3}, Offset: 4730, MaxBytes: 1 << 19, CurrentEpoch: -1, LastFetchedEpoch: -1, LogStart: -1}
	want.HighWatermark = kmsg.NewFetchRequestTopicPartition().HighWatermark
	if version >= 18 {
		want.HighWatermark = 4700
	}
	if version >= 5 {
		want.LogStart = 1
	}
	if version >= 9 {
		want.CurrentEpoch = 4
	}
	if version >= 12 {
		want.LastFetchedEpoch = 2
	}
	if version >= 13 {
		want.ID = [16]byte{9}
	} else {
		want.Name = []byte("orders")
	}
	if diff := cmp.Diff([]FetchPart{want}, got.Parts, cmp.AllowUnexported(FetchPart{}, FetchKey{})); diff != "" {
		t.Errorf("version %d: -want +got\n%s", version, diff)
	}
	if got.MaxWaitMs != 500 || got.MinBytes != 1 || got.MaxBytes != 1<<20 || !got.ReadCommitted {
		t.Errorf("version %d: decoded %+v", version, got)
	}
	if version >= 7 && (got.SessionID != 77 || got.SessionEpoch != 3 || len(got.Forgotten) != 2 || got.Forgotten[1].Index != 2) {
		t.Errorf("version %d: session %d epoch %d, forgotten %+v", version, got.SessionID, got.SessionEpoch, got.Forgotten)
	}
	if (version < 15 && got.ReplicaID != -1) || (version >= 15 && (got.ReplicaID != 6 || got.ReplicaEpoch != 66)) {
		t.Errorf("version %d: replica %d epoch %d", version, got.ReplicaID, got.ReplicaEpoch)
	}
	if version < 7 && got.SessionEpoch != -1 {
		t.Errorf("version %d: wants a session", version)
	}
}

func TestFetchRepliesDecodeWithKmsg(t *testing.T) {
	for version := int16(4); version <= 18; version++ {
		one := FetchResult{Topic: "orders", ID: [16]byte{1}, HighWatermark: 10, LastStable: 9, LogStart: 2, ListsAborted: true}
		one.Data.Aborted = []storage.AbortedTxn{{ProducerID: 5, FirstOffset: 6}}
		two := FetchResult{Topic: "orders", ID: [16]byte{1}, Index: 1, Code: 1, HighWatermark: -1, LastStable: -1, LogStart: -1}
		three := FetchResult{Topic: "events", ID: [16]byte{2}, Index: 4, Code: 6, HighWatermark: -1, LastStable: -1, LogStart: -1,
			Diverges: true, DivergeEpoch: 3, DivergeOffset: 44, Leader: 2, LeaderEpoch: 8, HasLeader: true}
		f := FetchResponse{Version: version, SessionID: 99, Results: []*FetchResult{&one, &two, &three}}
		for _, r := range f.Results {
			if version >= 13 {
				r.Topic = ""
			} else {
				r.ID = [16]byte{}
			}
		}
		if version >= 16 {
			f.Endpoints = []Endpoint{{NodeID: 2, Host: "there", Port: 9093, NoRack: true}}
		}
		buf, parts := f.Encode(nil, nil)
		if len(parts) != 1 || !bytes.Equal(parts[0].Bytes, buf) {
			t.Fatalf("version %d: %d parts without a range", version, len(parts))
		}
		got := kmsg.NewPtrFetchResponse()
		got.Version = version
		if err := got.ReadFrom(buf); err != nil {
			t.Fatalf("version %d: %v", version, err)
		}
		if diff := cmp.Diff(wantFetched(version, &f), got, noTags); diff != "" {
			t.Errorf("version %d: -want +got\n%s", version, diff)
		}
	}
}

func wantFetched(version int16, f *FetchResponse) *kmsg.FetchResponse {
	want := kmsg.NewPtrFetchResponse()
	want.Version = version
	if version >= 7 {
		want.SessionID = f.SessionID
	}
	for i, r := range f.Results {
		if i == 0 || !r.sameTopic(f.Results[i-1]) {
			rt := kmsg.NewFetchResponseTopic()
			rt.Topic, rt.TopicID = r.Topic, r.ID
			want.Topics = append(want.Topics, rt)
		}
		rp := kmsg.NewFetchResponseTopicPartition()
		rp.Partition = r.Index
		rp.ErrorCode = r.Code
		rp.HighWatermark = r.HighWatermark
		rp.LastStableOffset = r.LastStable
		rp.RecordBatches = []byte{}
		if version >= 5 {
			rp.LogStartOffset = r.LogStart
		}
		if r.ListsAborted {
			for _, a := range r.Data.Aborted {
				at := kmsg.NewFetchResponseTopicPartitionAbortedTransaction()
				at.ProducerID, at.FirstOffset = a.ProducerID, a.FirstOffset
				rp.AbortedTransactions = append(rp.AbortedTransactions, at)
			}
		}
		if version >= 12 && r.Diverges {
			rp.DivergingEpoch.Epoch, rp.DivergingEpoch.EndOffset = r.DivergeEpoch, r.DivergeOffset
		}
		if version >= 12 && r.HasLeader {
			rp.CurrentLeader.LeaderID, rp.CurrentLeader.LeaderEpoch = r.Leader, r.LeaderEpoch
		}
		topic := &want.Topics[len(want.Topics)-1]
		topic.Partitions = append(topic.Partitions, rp)
	}
	for _, e := range f.Endpoints {
		b := kmsg.NewFetchResponseBroker()
		b.NodeID = e.NodeID
		b.Host = e.Host
		b.Port = e.Port
		want.Brokers = append(want.Brokers, b)
	}
	return want
}

// A request with a huge number of tiny array elements, here empty topics, is rejected before decoding
// allocates memory for them.
func TestFramesOfTinyElementsAreRefused(t *testing.T) {
	body := []byte{0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0} // null transactional id, acks, timeout
	body = append(body, 0, 0, 0x7f, 0xff)              // the number of topics, overwritten below with 1<<18
	for range 1 << 18 {
		body = append(body, 0, 0, 0, 0, 0, 0) // empty name, no partitions
	}
	body[8] = 0
	body[9] = 4
	body[10] = 0
	body[11] = 0
	if err := new(ProduceRequest[struct{}]).Decode(body, 3, PartitionsMax); err == nil {
		t.Fatal("a quarter of a million topics were decoded")
	}
}

func TestAReusedProduceRequestAllocatesNothing(t *testing.T) {
	topic := kmsg.ProduceRequestTopic{Topic: "orders", Partitions: make([]kmsg.ProduceRequestTopicPartition, 3)}
	body := (&kmsg.ProduceRequest{Version: 9, Topics: []kmsg.ProduceRequestTopic{topic}}).AppendTo(nil)
	var q ProduceRequest[*int]
	var buf []byte
	allocs := testing.AllocsPerRun(10, func() {
		if err := q.Decode(body, 9, PartitionsMax); err != nil {
			t.Fatal(err)
		}
		buf = q.Encode(buf[:0], nil)
		q.Clear()
	})
	if allocs > 0 {
		t.Errorf("%v allocations per request", allocs)
	}
}
