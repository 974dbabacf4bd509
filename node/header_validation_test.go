package node_test

import (
	"bytes"
	"encoding/binary"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/storage/record"
)

// unreadableBatch returns a batch of two records whose CRC is valid, but whose gzip data is truncated.
func unreadableBatch(t *testing.T, timestamp int64) []byte {
	r := record.Record{Key: []byte("k"), Value: bytes.Repeat([]byte("value "), 50)}
	b := batch(t, func(o *record.Options) { o.Codec = record.Gzip }, r, r)
	b = b[:record.HeaderSize+12]
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-record.LogOverhead))
	record.SetMaxTimestamp(b, timestamp)
	return b
}

func TestHeaderValidationAppliesOnlyWhereItIsSafe(t *testing.T) {
	r := start(t, t.TempDir(), map[string]string{"compression.validation": "header"}, nil)
	defer r.stop()
	w := r.raw()
	for topic, c := range map[string]struct {
		settings map[string]string
		want     int16
	}{
		"default":      {nil, 0},
		"same-codec":   {map[string]string{"compression.type": "gzip"}, 0},
		"full":         {map[string]string{"compression.validation": "records"}, kerr.InvalidRecord.Code},
		"compacted":    {map[string]string{"cleanup.policy": "compact,delete"}, kerr.InvalidRecord.Code},
		"recompressed": {map[string]string{"compression.type": "lz4"}, kerr.InvalidRecord.Code},
		"recent":       {map[string]string{"message.timestamp.before.max.ms": "60000"}, kerr.InvalidRecord.Code},
		"closed":       {map[string]string{"max.message.bytes": "0"}, kerr.MessageTooLarge.Code},
	} {
		r.createTopic(topic, 1, c.settings)
		if got := w.produced(9, -1, topic, [16]byte{}, 0, unreadableBatch(t, time.Now().UnixMilli())); got.ErrorCode != c.want {
			t.Errorf("%s: code %d, want %d", topic, got.ErrorCode, c.want)
		}
	}
}

func TestALookUpByTimeFindsAnUnreadableBatch(t *testing.T) {
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	r.createTopic("t", 1, map[string]string{"compression.validation": "header", "retention.ms": "-1"})
	w := r.raw()
	for _, b := range [][]byte{batch(t, nil, record.Record{Timestamp: 100}), unreadableBatch(t, 300), batch(t, nil, record.Record{Timestamp: 200})} {
		if got := w.produced(9, -1, "t", [16]byte{}, 0, b); got.ErrorCode != 0 {
			t.Fatalf("code %d", got.ErrorCode)
		}
	}
	const largest = -3
	for _, timestamp := range []int64{101, 300, largest} {
		req := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestamp}}},
		}}
		if got := w.ask(req).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]; got.ErrorCode != 0 || got.Offset != 1 || got.Timestamp != 300 {
			t.Errorf("time %d: offset %d with timestamp %d, code %d; want offset 1 with 300", timestamp, got.Offset, got.Timestamp, got.ErrorCode)
		}
	}
}

func TestAnUnreadableRecordGetsAnEmptyDeadLetter(t *testing.T) {
	q := newWorkQueue(t, t.TempDir(), map[string]string{"compression.validation": "header", "errors.deadletterqueue.auto.create.topics.enable": "true"})
	defer q.stop()
	q.configureGroup("errors.deadletterqueue.topic.name=dlq.orders", "errors.deadletterqueue.copy.record.enable=true")
	q.initialize(1, 0)
	if got := q.raw().produced(9, -1, "orders", [16]byte{}, 0, unreadableBatch(t, time.Now().UnixMilli())); got.ErrorCode != 0 {
		t.Fatalf("code %d", got.ErrorCode)
	}
	q.produce("orders", "v", 1)
	a := q.worker("a")
	a.expect("0-2:1")
	a.acknowledge(0, 2, kgo.AckReject)
	q.await("dead letters", func() bool { return q.stats().DeadLetters == 3 })
	for i, r := range q.consume("dlq.orders", 3) {
		if want := []string{"", "", "v-0"}[i]; string(r.Value) != want {
			t.Errorf("dead letter %d has the value %q, want %q", i, r.Value, want)
		}
	}
}
