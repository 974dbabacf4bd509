package wire

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The fuzz targets check that decoding never panics, never yields more data than the body holds, and agrees
// with kmsg whenever both accept the body.

func FuzzProduceRequest(f *testing.F) {
	for version := int16(3); version <= 13; version++ {
		req := kmsg.NewPtrProduceRequest()
		req.Version, req.Acks = version, 1
		topic := kmsg.NewProduceRequestTopic()
		topic.Topic = "orders"
		part := kmsg.NewProduceRequestTopicPartition()
		part.Records = []byte("records")
		part.UnknownTags, topic.UnknownTags = someTags(), someTags()
		topic.Partitions = append(topic.Partitions, part, part)
		req.Topics = append(req.Topics, topic, topic)
		f.Add(version, req.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, version int16, body []byte) {
		if version < 3 || version > 13 {
			return
		}
		var q ProduceRequest[struct{}]
		err := q.Decode(body, version, PartitionsMax)
		bytes := 0
		for _, p := range q.Parts {
			bytes += len(p.Records)
		}
		if bytes > len(body) || len(q.Parts) > len(body) {
			t.Fatalf("%d bytes became %d partitions with %d bytes", len(body), len(q.Parts), bytes)
		}
		if err != nil {
			return
		}
		want := kmsg.NewPtrProduceRequest()
		want.Version = version
		if want.ReadFrom(body) != nil {
			return
		}
		n := 0
		for _, topic := range want.Topics {
			for _, p := range topic.Partitions {
				if q.Parts[n].Index != p.Partition || string(q.Parts[n].Records) != string(p.Records) {
					t.Fatalf("partition %d is %+v, kmsg says %+v", n, q.Parts[n], p)
				}
				n++
			}
		}
		if n != len(q.Parts) || q.Acks != want.Acks || q.TimeoutMs != want.TimeoutMillis {
			t.Fatalf("decoded %+v, kmsg says %+v", q, want)
		}
	})
}

func FuzzFetchRequest(f *testing.F) {
	for version := int16(4); version <= 18; version++ {
		req := kmsg.NewPtrFetchRequest()
		req.Version, req.MaxBytes = version, 1<<20
		topic := kmsg.NewFetchRequestTopic()
		topic.Topic = "orders"
		part := kmsg.NewFetchRequestTopicPartition()
		part.UnknownTags, topic.UnknownTags = someTags(), someTags()
		topic.Partitions = append(topic.Partitions, part, part)
		req.Topics = append(req.Topics, topic, topic)
		f.Add(version, req.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, version int16, body []byte) {
		if version < 4 || version > 18 {
			return
		}
		var q FetchRequest
		err := q.Decode(body, version)
		if len(q.Parts)+len(q.Forgotten) > len(body) {
			t.Fatalf("%d bytes became %d partitions", len(body), len(q.Parts)+len(q.Forgotten))
		}
		if err != nil {
			return
		}
		want := kmsg.NewPtrFetchRequest()
		want.Version = version
		if want.ReadFrom(body) != nil {
			return
		}
		n := 0
		for _, topic := range want.Topics {
			for _, p := range topic.Partitions {
				if q.Parts[n].Index != p.Partition || q.Parts[n].Offset != p.FetchOffset || q.Parts[n].MaxBytes != p.PartitionMaxBytes {
					t.Fatalf("partition %d is %+v, kmsg says %+v", n, q.Parts[n], p)
				}
				n++
			}
		}
		if n != len(q.Parts) {
			t.Fatalf("%d partitions, kmsg says %d", len(q.Parts), n)
		}
	})
}
