package model

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/logfile"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// writer is an idempotent producer on partition 0 of a topic that nobody else writes to.
type writer struct {
	*Client
	topic  *client.Topic
	leader *conn
	// spec holds the producer's id, epoch and next sequence.
	spec client.BatchSpec
	// acked are the batches of this producer epoch, the oldest first.
	acked []written
	// began is the position in the simulation's trace at which the producer was created. If a fault was allowed to
	// destroy records after that point, the producer's batches may be gone.
	began uint64
	// deletedBelow is the highest offset below which a DeleteRecords request may have taken effect.
	deletedBelow int64
}

// timestampSpreadMs is the maximum age of a new record's timestamp. Each record gets a random age below it.
const timestampSpreadMs = 1000

// written is an acknowledged batch.
type written struct {
	bytes  []byte
	offset int64
	by     *conn
}

// mayHaveCopyAt reports whether an earlier attempt may have stored the batch at an offset. As in Kafka, a retry is stored
// again only if its producer has expired since that attempt.
func (b written) mayHaveCopyAt(offset int64, expiredBetween func(from, to int64) bool) bool {
	return 0 <= offset && offset < b.offset && expiredBetween(offset, b.offset)
}

// CheckWrites produces with sequences and epochs near their limits. It mixes in retries, gaps, stale epochs
// and invalid batches. The topic's max.message.bytes must equal topic.MaxBatchBytes.
func (c *Client) CheckWrites(topic *client.Topic) {
	w := &writer{Client: c, topic: topic}
	defer func() { w.leader.close() }()
	for c.pause(300 * time.Millisecond) {
		if len(w.acked) == 0 || c.lostSince(topic, w.began) {
			w.begin()
			continue
		}
		c.step("write", w.next, w.next, w.next, w.next, w.retry, w.retry, w.reuse, w.gap, w.nextEpoch, w.invalid,
			w.deleteRecords, w.readBack, w.overtake, w.burst)
	}
}

func (w *writer) begin() {
	conn := w.dialAny()
	defer conn.close()
	w.began = w.now()
	w.acked = nil
	if resp, ok := conn.ask(wire.NewProducer("").Init(w.Version(0, 5), 0)); ok && resp.ErrorCode == 0 {
		w.spec = client.BatchSpec{
			ProducerID:    resp.ProducerID,
			ProducerEpoch: w.Pick[int16](0, math.MaxInt16-3),
			BaseSequence:  math.MaxInt32 - w.Rand.Int32N(8),
		}
		w.next()
	}
}

// failf reports a violation unless the producer's state may have been lost or have expired.
func (w *writer) failf(invariant, format string, args ...any) {
	since := int64(-1)
	if len(w.acked) > 0 {
		since = w.acked[0].offset
	}
	switch {
	case w.lostSince(w.topic, w.began):
		w.Rec.Excuse(checker.ModelWrites, checker.LostRecords)
	case w.Run.ExpiredBetween(w.topic.Name+"-0", since, math.MaxInt64):
		w.Rec.Excuse(checker.ModelWrites, checker.ExpiredProducer)
	default:
		w.Rec.Failf(invariant, w.topic.Name+"-0", "producer %d in epoch %d, next sequence %d: %s",
			w.spec.ProducerID, w.spec.ProducerEpoch, w.spec.BaseSequence, fmt.Sprintf(format, args...))
	}
	w.acked = nil
}

// batch encodes a batch of n records with random timestamps, which are not in order.
func (w *writer) batch(spec client.BatchSpec, n int32) []byte {
	records := make([]client.Record, n)
	for i := range records {
		records[i] = client.Record{Timestamp: w.T.UnixMilli() - w.Rand.Int64N(timestampSpreadMs), Value: make([]byte, w.Rand.IntN(100))}
	}
	spec.Codec = w.Pick(client.Uncompressed, client.Snappy)
	return client.Encode(spec, records)
}

func (w *writer) connect() *conn {
	if w.leader == nil || !w.leader.link.Connected() {
		w.leader = w.dialLeader(w.topic, 0)
	}
	return w.leader
}

// produce sends a batch until the leader accepts or rejects it, or the run ends.
func (w *writer) produce(batch []byte) (code int16, offset int64) {
	for {
		req := client.ProduceRequest(w.topic, 0, w.Version(3, 13), -1, batch)
		req.TimeoutMillis = 1000
		if resp, ok := w.connect().ask(req); ok {
			if p := resp.Topics[0].Partitions[0]; !kerr.IsRetriable(kerr.ErrorForCode(p.ErrorCode)) || is(p.ErrorCode, kerr.CorruptMessage) {
				w.Rec.Count(checker.ModelWrites, 1)
				return p.ErrorCode, p.BaseOffset
			} else if is(p.ErrorCode, kerr.NotEnoughReplicas) && len(w.acked) == 0 && w.Run.Cluster == nil {
				// The broker cannot tell this producer from an expired one, whose client may not survive a retry.
				w.Rec.Failf(checker.KafkaErrorCodes, w.topic.Name+"-0", "a single broker refuses a producer's first batch, with sequence %d",
					w.spec.BaseSequence)
			}
		}
		w.leader.close()
		if !w.rest(500 * time.Millisecond) {
			return noResponse, -1
		}
	}
}

// knowsProducer reports whether the connected broker is the one that acknowledged the producer's last batch.
// Any other broker may be a former leader that lacks that batch.
func (w *writer) knowsProducer() bool {
	return len(w.acked) > 0 && w.acked[len(w.acked)-1].by.link.Addr == w.leader.link.Addr
}

func (w *writer) next() {
	n := 1 + w.Rand.Int32N(3)
	batch := w.batch(w.spec, n)
	if w.Rand.IntN(4) == 0 { // sometimes put a wrong MaxTimestamp into the batch header, which the broker must correct
		binary.BigEndian.PutUint64(batch[35:], uint64(w.T.UnixMilli()-2000))
		client.Seal(batch)
	}
	switch code, offset := w.produce(batch); {
	case code == 0 && len(w.acked) > 0 && offset <= w.acked[len(w.acked)-1].offset:
		w.failf(checker.SequencesContiguous, "a new batch is acknowledged at the used offset %d", offset)
	case code == 0:
		w.acked = append(w.acked, written{batch, offset, w.leader})
		w.spec.BaseSequence = logfile.Add(w.spec.BaseSequence, n)
		w.Run.World.Probe("model-writes")
	case code != noResponse && w.knowsProducer():
		w.failf(checker.SequencesContiguous, "the next batch is rejected with %s", client.CodeName(code))
	default:
		w.acked = nil
	}
}

// retry resends an acknowledged batch. The broker must answer any of the last five with its original offset,
// and an older one too if it still has the original. Otherwise it answers as Kafka does.
func (w *writer) retry() { w.resend(w.Rand.IntN(min(8, len(w.acked)))) }

// overtake retries a batch after five later ones and some of another producer, as the Java producer does when a leader
// hangs. The sequences then do not tell the broker where the original is.
func (w *writer) overtake() {
	for range 1 + w.Rand.IntN(3) {
		w.produce(w.batch(client.NoProducer, 1+w.Rand.Int32N(3)))
	}
	for i := 0; i < 5 && len(w.acked) > 0; i++ {
		w.next()
	}
	if len(w.acked) > 5 {
		w.resend(5)
	}
}

// burst sends batches with acks=0, and right behind them a fetch that waits for them. The broker reads while it is still appending.
// Nothing else is written until the response, so no later append hides a missed wake-up from the node's assertions.
func (w *writer) burst() {
	v := &logView{conn: w.connect(), topic: w.topic, epoch: -1}
	end := v.listOffset(-1, -1)
	if end.ErrorCode != 0 {
		return
	}
	for range 1 + w.Rand.IntN(2)*w.Rand.IntN(6) {
		v.send(client.ProduceRequest(w.topic, 0, w.Version(3, 13), 0, w.batch(client.NoProducer, 1)))
	}
	req := v.fetchRequest(end.Offset)
	req.MinBytes = 1
	req.MaxWaitMillis = 1000
	v.call(req)
}

func (w *writer) resend(back int) {
	old := w.acked[len(w.acked)-1-back]
	code, offset := w.produce(old.bytes)
	expired := func(from, to int64) bool { return w.Run.ExpiredBetween(w.topic.Name+"-0", from, to) }
	if code == 0 && old.mayHaveCopyAt(offset, expired) && w.Rec.Excuse(checker.ModelWrites, checker.ExpiredProducer) {
		return
	}

	mayBeGone := old.offset < w.deletedBelow || w.Run.Tiers != nil
	unproven := back >= 5 && mayBeGone && is(code, kerr.OutOfOrderSequenceNumber)
	if (code == 0 && offset != old.offset) || (code > 0 && !unproven && w.knowsProducer()) {
		w.failf(checker.ProducerStateMatchesLog, "the retry of the batch at offset %d returns %s and offset %d", old.offset, client.CodeName(code), offset)
	}
}

// reuse sends other records under the first sequence of an acknowledged batch, as Sarama can. Kafka refuses them as out
// of order. Clients take DUPLICATE_SEQUENCE_NUMBER for success.
func (w *writer) reuse() {
	old := w.acked[max(0, len(w.acked)-1-w.Rand.IntN(8))]
	spec := w.spec
	spec.BaseSequence = int32(binary.BigEndian.Uint32(old.bytes[53:]))
	code, _ := w.produce(w.batch(spec, int32(old.bytes[60])%3+1))
	if code == 0 || is(code, kerr.DuplicateSequenceNumber) {
		w.failf(checker.SequencesContiguous, "other records under the sequence of offset %d get %s", old.offset, client.CodeName(code))
	}
}

func (w *writer) gap() {
	spec := w.spec
	spec.BaseSequence = logfile.Add(spec.BaseSequence, 1<<20)
	if code, offset := w.produce(w.batch(spec, 1)); code == 0 {
		w.failf(checker.SequencesContiguous, "the out-of-order sequence %d is accepted at offset %d", spec.BaseSequence, offset)
	}
}

func (w *writer) nextEpoch() {
	old := w.spec
	if old.ProducerEpoch == math.MaxInt16 {
		w.acked = nil
		return
	}
	w.spec.ProducerEpoch = old.ProducerEpoch + 1
	w.spec.BaseSequence = 0
	w.next()
	if len(w.acked) == 0 {
		return
	}
	w.acked = w.acked[len(w.acked)-1:]
	if code, offset := w.produce(w.batch(old, 1)); code == 0 {
		w.failf(checker.EpochsMonotonic, "a batch of the previous epoch is accepted at offset %d", offset)
	}
}

func (w *writer) invalid() {
	batch := w.batch(client.NoProducer, 2)
	flaw := w.Pick("checksum", "record count", "last offset", "size", "timestamp", "codec",
		"attribute", "base offset", "sequence", "second batch")
	switch flaw {
	case "checksum":
		batch[17]++
	case "record count":
		batch[60]++
		client.Seal(batch)
	case "last offset":
		batch[26]++
		client.Seal(batch)
	case "codec":
		const gzip, lz4, zstd = 1, 3, 4
		batch[22] = w.Pick[byte](gzip, lz4, zstd)
		client.Seal(batch)
	case "attribute":
		const unknownCodec, transactional, control = 0x07, 0x10, 0x20
		batch[22] |= w.Pick[byte](unknownCodec, transactional, control)
		client.Seal(batch)
	case "base offset":
		batch[7]++
	case "sequence":
		batch = w.batch(client.BatchSpec{ProducerID: w.spec.ProducerID, ProducerEpoch: w.spec.ProducerEpoch, BaseSequence: -1}, 1)
	case "second batch":
		batch = slices.Repeat(batch, 2)
	case "size":
		const overhead = 70 // the bytes that a batch adds to a single value of 64 to 8,000 bytes
		batch = client.Encode(client.NoProducer, []client.Record{{Timestamp: w.T.UnixMilli(), Value: make([]byte, w.topic.MaxBatchBytes+1-overhead)}})
	case "timestamp":
		batch = client.Encode(client.NoProducer, []client.Record{{Timestamp: w.T.UnixMilli() + 2*TimestampAfterMaxMs}})
	}
	if code, offset := w.produce(batch); code == 0 {
		w.Rec.Failf(checker.KafkaErrorCodes, w.topic.Name+"-0", "a batch with an invalid %s is accepted at offset %d", flaw, offset)
	}
}

// TimestampAfterMaxMs is the message.timestamp.after.max.ms that CheckWrites expects. It is far larger than
// any simulated clock jump.
const TimestampAfterMaxMs = 1 << 36

// deleteRecords sends DeleteRecords, either for the producer's records or for an offset beyond the log end.
// Replicas must keep the producer's state even if all its records are deleted (KIP-360).
func (w *writer) deleteRecords() {
	const toHighWatermark, beyond = -1, 1 << 62
	offset := w.Pick(beyond, w.Pick(w.acked...).offset)
	if w.Rand.IntN(3) == 0 {
		offset = toHighWatermark
	}
	if offset == toHighWatermark { // the request may take effect at any later time
		w.deletedBelow = math.MaxInt64
	} else if offset != beyond {
		w.deletedBelow = max(w.deletedBelow, offset)
	}
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.Version = w.Version(0, 2)
	req.TimeoutMillis = 1000
	req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: w.topic.Name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}}}
	if resp, ok := w.connect().ask(req); ok {
		if p := resp.Topics[0].Partitions[0]; p.ErrorCode == 0 && (offset == beyond || p.LowWatermark < offset) {
			w.failf(checker.ValidLogStart, "DeleteRecords below %d succeeds with the low watermark %d", offset, p.LowWatermark)
		}
	}
}

func (w *writer) readBack() {
	v := w.checkPartition(w.topic, 0)
	if v == nil {
		return
	}
	const producerAt, recordsAt = 43, 61 // the header bytes between these positions hold the producer id, epoch, sequence and record count
	for _, a := range w.acked {
		i := slices.IndexFunc(v.batches, func(b logfile.Batch) bool { return b.Last >= a.offset })
		if i >= 0 && a.offset >= v.start && !bytes.Equal(v.batches[i].Raw[producerAt:recordsAt], a.bytes[producerAt:recordsAt]) {
			w.failf(checker.AckedRecordsStay, "the batch at offset %d differs from the one that was acknowledged there", a.offset)
		}
	}
}
