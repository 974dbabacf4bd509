package model

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/logfile"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
)

// extremeWriter writes valid batches with extreme sizes, record counts and timestamps. It uses partition 0 of
// a topic that is dedicated to this check.
type extremeWriter struct {
	*Client
	topic *client.Topic
	// compacted means that the topic is compacted, so records need keys and may be removed.
	compacted bool
	// headerOnly means that the topic has compression.validation=header.
	headerOnly bool
	budget     int // the number of bytes left to write
	acked      []extremeBatch
}

type extremeBatch struct {
	offset  int64
	records []client.Record
	sentAt  uint64 // the trace event count when the batch was sent
}

// CheckExtremes writes empty records, records of the largest size, and batches with very many records, all
// with arbitrary timestamps. They must be accepted and read back unchanged. The caller must configure the
// topic to accept any timestamp and to retain its records, with max.message.bytes equal to
// topic.MaxBatchBytes.
func (c *Client) CheckExtremes(topic *client.Topic, compacted, headerOnly bool) {
	w := &extremeWriter{Client: c, topic: topic, compacted: compacted, headerOnly: headerOnly, budget: 100<<10 + topic.MaxBatchBytes}
	w.crossGaps() // before compaction changes them
	for c.rest(time.Second) {
		w.acked = slices.DeleteFunc(w.acked, func(b extremeBatch) bool { return c.lostSince(topic, b.sentAt) })
		if w.budget > 0 {
			w.write()
		}
		if len(w.acked) > 0 {
			w.readBack(c.Pick(w.acked...))
		}
		if c.Run.IsTiered(topic.Name) {
			w.crossGaps() // the first segments may just have left the local log
		}
		switch c.Rand.IntN(8) {
		case 0:
			w.commitLongest()
		case 1:
			if !compacted {
				c.checkPartition(topic, 0)
			}
		case 2, 3, 4:
			w.writeMangled()
		case 5:
			w.crossGaps()
		}
	}
}

// crossGaps reads the first batches of the log, which may have huge gaps between them. The connection checks each response for
// batches that consumers must not get.
func (w *extremeWriter) crossGaps() {
	const batchesMax = 12 // as many as the log can begin with
	v := &logView{conn: w.dialLeader(w.topic, 0), topic: w.topic, epoch: -1}
	defer v.close()
	next := int64(0)
	for range batchesMax {
		req := v.fetchRequest(next)
		req.Topics[0].Partitions[0].PartitionMaxBytes = w.Pick[int32](1, 1000)
		batches, _, _ := logfile.Scan(v.fetch(req).RecordBatches)
		if len(batches) == 0 {
			return
		}
		next = batches[len(batches)-1].Last + 1
	}
}

func (w *extremeWriter) size(most int) int {
	return int(harness.LogUniform(w.Rand, 1, int64(max(most, 1))))
}

// content returns, at random, nil, an empty slice, or a slice of random length. The argument is the maximum
// length.
func (w *extremeWriter) content(most int) []byte {
	return w.Pick(nil, []byte{}, bytes.Repeat([]byte{byte(w.Rand.Uint32())}, w.size(most)))
}

func (w *extremeWriter) timestamp() int64 {
	now := w.T.UnixMilli()
	return w.Pick(-1, 0, 1, math.MaxInt32, 1<<32, now, now, now+1<<35, 1<<62, math.MaxInt64)
}

func (w *extremeWriter) records() []client.Record {
	room := w.topic.MaxBatchBytes - 200
	r := client.Record{Timestamp: w.timestamp(), Key: w.content(8), Value: w.content(8)}
	count := 1
	switch w.Rand.IntN(5) {
	case 0:
		count = w.size(min(room/50, 2000))
	case 1:
		r.Key = w.content(room / 2)
	case 2:
		r.Value = w.content(room / 2)
	case 3:
		r.Headers = slices.Repeat([]logfile.Header{{Key: w.Pick("", "h"), Value: w.content(2)}}, w.size(min(room/10, 2000)))
	}
	if w.compacted && r.Key == nil {
		r.Key = []byte{}
	}
	records := slices.Repeat([]client.Record{r}, count)
	for i := range min(count-1, 3) {
		records[count-1-i].Timestamp = w.timestamp()
	}
	return records
}

// largest returns a record whose uncompressed batch has exactly max.message.bytes, or at most two bytes less.
func (w *extremeWriter) largest() []client.Record {
	records := []client.Record{{Timestamp: w.timestamp(), Key: []byte("largest"), Value: make([]byte, w.topic.MaxBatchBytes)}}
	for excess := 1; excess > 0; {
		excess = len(client.Encode(client.NoProducer, records)) - w.topic.MaxBatchBytes
		records[0].Value = records[0].Value[max(excess, 0):]
	}
	return records
}

func (w *extremeWriter) write() {
	spec := client.NoProducer
	records := w.records()
	spec.Codec = client.Codec(w.Rand.IntN(5))
	if w.Rand.IntN(8) == 0 {
		spec.Codec = client.Uncompressed
		records = w.largest()
	}
	leader := w.dialLeader(w.topic, 0)
	batch := client.Encode(spec, records)
	defer leader.close()
	if w.Rand.IntN(4) == 0 {
		unsetMaxTimestamp(batch)
	}
	w.budget -= len(client.Encode(client.NoProducer, records))
	req := client.ProduceRequest(w.topic, 0, w.Version(7, 13), -1, batch)
	req.TimeoutMillis = 2000
	sentAt := w.now()
	resp, ok := leader.ask(req)
	if !ok {
		return
	}
	switch p := resp.Topics[0].Partitions[0]; {
	case p.ErrorCode == 0:
		w.acked = append(w.acked, extremeBatch{p.BaseOffset, records, sentAt})
	case is(p.ErrorCode, kerr.CorruptMessage) || !kerr.IsRetriable(kerr.ErrorForCode(p.ErrorCode)):
		w.Rec.Failf(checker.KafkaErrorCodes, w.topic.Name+"-0",
			"a valid batch of %d bytes with %d records, codec %d and the first timestamp %d is refused with %s",
			len(batch), len(records), spec.Codec, records[0].Timestamp, client.CodeName(p.ErrorCode))
	}
}

func (w *extremeWriter) readBack(sent extremeBatch) {
	v := &logView{conn: w.dialLeader(w.topic, 0), topic: w.topic, epoch: -1}
	defer v.close()
	req := v.fetchRequest(sent.offset + w.Rand.Int64N(int64(len(sent.records))))
	req.Topics[0].Partitions[0].PartitionMaxBytes = w.Pick[int32](0, 1, 1000)
	got := v.fetch(req)
	batches, _, _ := logfile.Scan(got.RecordBatches)
	unread := got.ErrorCode != 0 || got.HighWatermark <= sent.offset // the batch may not be readable yet, because a new leader's high watermark can lag
	if unread && got.ErrorCode == 0 {
		w.Run.Count(checker.ExtremeRecords, 1)
		w.Run.Excuse(checker.ExtremeRecords, checker.NewLeaderLag)
	}
	if unread || v.downloading(req.Topics[0].Partitions[0].FetchOffset, &got) || (w.compacted && (len(batches) == 0 || batches[0].Base != sent.offset)) {
		return
	}
	var stored []logfile.Record
	err := errors.New("the response has no batch")
	if len(batches) > 0 {
		stored, err = batches[0].Records()
	}
	changed := func(r logfile.Record) bool {
		i := r.Offset - sent.offset
		return i < 0 || i >= int64(len(sent.records)) || r.Timestamp != sent.records[i].Timestamp ||
			client.Digest(r.Key, r.Value, r.Headers) != client.Digest(sent.records[i].Key, sent.records[i].Value, sent.records[i].Headers)
	}
	w.Run.Count(checker.ExtremeRecords, 1)
	switch {
	case w.lostSince(w.topic, sent.sentAt), v.servesLostRecords(req.Topics[0].Partitions[0].FetchOffset, batches):
		w.Run.Excuse(checker.ExtremeRecords, checker.LostRecords)
	case err != nil || slices.ContainsFunc(stored, changed) || (!w.compacted && len(stored) != len(sent.records)):
		w.Rec.Failf(checker.AckedRecordsStay, w.topic.Name+"-0", "the batch of %d records that was acknowledged at offset %d is read back changed (error: %v)",
			len(sent.records), sent.offset, err)
	}
}

// commitLongest commits an extreme offset with metadata of the maximum length, for a group with a long id. The
// broker must refuse metadata that is one byte longer.
func (w *extremeWriter) commitLongest() {
	const metadataMax = 4096 // offset.metadata.max.bytes
	group := strings.Repeat("e", w.Pick(1, 255, 256, 1000))
	conn := w.dialCoordinator(group)
	defer conn.close()
	sent := kmsg.OffsetCommitRequestTopicPartition{
		Offset: w.Pick[int64](0, 1<<32, math.MaxInt64), LeaderEpoch: -1, Metadata: new(strings.Repeat("m", w.Pick(0, metadataMax, metadataMax+1))),
	}
	code := conn.commit(group, w.topic, sent)
	if (code == 0 && len(*sent.Metadata) > metadataMax) || (is(code, kerr.OffsetMetadataTooLarge) && len(*sent.Metadata) <= metadataMax) {
		w.Rec.Failf(checker.KafkaErrorCodes, group, "an offset commit with %d bytes of metadata returns the unexpected code %s",
			len(*sent.Metadata), client.CodeName(code))
	}
}
