// Package recordmodel is a model-based test of package record. It sends valid and invalid batches in all codecs, and
// compares the results with Kafka's rules for produced batches.
package recordmodel

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/klauspost/compress/gzip"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/sim/model"
	"seedlog/storage/record"
	"seedlog/storage/record/recordtest"
)

// Model is the model-based test of package record.
var Model = model.Model{
	Name: "records", Doc: "exactly the valid batches are accepted, and their records can be read back", Run: run, Cases: 1,
	Probes: []string{"accepted", "refused", "recompressed"},
}

// These are attributes of a batch.
const appendTime, transactional, control, deleteHorizon = 0x08, 0x10, 0x20, 0x40

const nowMs = recordtest.NowMs

// machine reuses its decoders and encoders as the broker does, so one batch could affect the next.
type machine struct {
	t          *model.T
	d          record.Decompressor
	c          record.Compressor
	gzipWriter *gzip.Writer
	topicCodec record.Codec
}

func run(t *model.T) {
	m := &machine{t: t, topicCodec: model.Range(t, "compression.type", record.None, record.Zstd)}
	m.d.WindowMaxBytes = record.SmallWindowBytes
	var err error
	m.gzipWriter, err = gzip.NewWriterLevel(nil, model.Pick(t, "gzip level", []int{gzip.HuffmanOnly, gzip.NoCompression, 1, 6, 7}))
	m.check(err)
	actions := map[string]model.Action{"old format": {Weight: 1, Do: m.readOldFormat}}
	for codec := record.None; codec <= record.Zstd; codec++ {
		actions[codec.String()] = model.Action{Weight: 2, Do: func() { m.produce(codec) }}
	}
	t.Repeat(80, actions, nil)
}

func (m *machine) check(err error) {
	if err != nil {
		m.t.Fatalf("%v", err)
	}
}

func (m *machine) drawRecords() []record.Record {
	r := m.t.Rand
	list := make([]record.Record, model.Pick(m.t, "records", []int{1, 1, 2, 2, 3, 3, 8, 140}))
	for i := range list {
		list[i] = record.Record{Timestamp: nowMs + r.Int64N(5) - 2, Key: recordtest.Bytes(r, 4), Value: recordtest.Bytes(r, 1<<r.IntN(8))}
		for range r.IntN(6) / 2 {
			list[i].Headers = append(list[i].Headers, record.RecordHeader{Key: string(recordtest.Bytes(r, 2)), Value: recordtest.Bytes(r, 3)})
		}
	}
	odd := &list[r.IntN(len(list))]
	if m.t.OneIn(5, "odd timestamp") {
		odd.Timestamp = model.Pick(m.t, "timestamp", []int64{-1, 0, nowMs - 1<<20, nowMs + 1<<13, nowMs + 1<<20, math.MaxInt64})
	}
	if m.t.OneIn(25, "large value") {
		for size := r.IntN(200_000); len(odd.Value) < size; {
			odd.Value = append(odd.Value, bytes.Repeat(recordtest.Bytes(r, 1<<r.IntN(9)), r.IntN(60))...)
			odd.Value = append(odd.Value, byte(r.Uint32()))
		}
	}
	return list
}

// limitNear usually returns 0 for no limit, and otherwise a limit that just admits or just excludes the size.
func (m *machine) limitNear(label string, size int) int {
	return model.Pick(m.t, label, []int{0, 0, 0, 0, 0, 0, size, size, size + 1, size - 1})
}

// request is a produced batch with the topic's limits.
type request struct {
	kmsg.RecordBatch
	limits  record.Limits
	bytes   []byte
	records []record.Record
	// flaws has an error for each thing that is wrong with the batch as a whole. The broker may report any of them.
	flaws []error
}

func (q *request) flawIf(wrong bool, errs ...error) {
	if wrong {
		q.flaws = append(q.flaws, errs...)
	}
}

// drawHeader sets a header for the records, and sometimes spoils a field.
func (q *request) drawHeader(t *model.T, codec record.Codec, list []record.Record) {
	q.RecordBatch = kmsg.RecordBatch{
		Magic: 2, Attributes: int16(codec), NumRecords: int32(len(list)), LastOffsetDelta: int32(len(list) - 1),
		FirstTimestamp: list[0].Timestamp, MaxTimestamp: newest(list).Timestamp, ProducerID: model.Range[int64](t, "producer", -1, 1),
	}
	step := model.Pick(t, "step", []int32{-1, 1})
	t.Spoil(4,
		func() { q.FirstOffset = 1 },
		func() { q.Magic += int8(step) },
		func() { q.LastOffsetDelta += step },
		func() { q.NumRecords, q.LastOffsetDelta = q.NumRecords+step, q.LastOffsetDelta+step },
		func() { q.Attributes |= model.Pick(t, "attribute", []int16{7, transactional, control, deleteHorizon}) },
		func() { q.NumRecords, q.LastOffsetDelta = 1<<24, 1<<24-1 },
		func() { q.Attributes |= appendTime },
		func() { q.FirstSequence = -1 },
		func() { q.ProducerEpoch = -1 },
		func() { q.MaxTimestamp = -1 }, // legal: the broker corrects it
	)
	q.flawIf(q.Magic != 2, record.ErrMagic)
	q.flawIf(q.Attributes&7 == 7, record.ErrCodec)
	q.flawIf(q.FirstOffset != 0 || q.NumRecords == 0 || q.LastOffsetDelta != q.NumRecords-1, record.ErrInvalid)
	q.flawIf(q.Attributes&(control|deleteHorizon) != 0, record.ErrInvalid)
	q.flawIf(q.ProducerID >= 0 && (q.FirstSequence < 0 || q.ProducerEpoch < 0), record.ErrInvalid)
	q.flawIf(q.ProducerID < 0 && q.Attributes&transactional != 0, record.ErrInvalid)
}

func newest(list []record.Record) record.Record {
	return slices.MaxFunc(list, func(a, b record.Record) int { return cmp.Compare(a.Timestamp, b.Timestamp) })
}

func (m *machine) produce(codec record.Codec) {
	t := m.t
	list := m.drawRecords()
	w := writer{t: t, padded: t.OneIn(5, "padded"), spoilIn: t.Rand.IntN(25 * len(list))}
	plain := w.records(list)
	q := request{records: parse(plain, list[0].Timestamp)}
	q.drawHeader(t, codec, list)
	data, readable := m.compress(codec, plain)
	if len(data) > 3 && t.OneIn(20, "data ends early") {
		data = data[:len(data)-model.Range(t, "by", 1, 3)]
		readable = false
	}
	q.Records = data
	q.bytes = seal(q.RecordBatch)
	q.flawIf(t.Spoil(30, func() { q.bytes[17+t.Rand.IntN(4)]++ }), record.ErrCorrupt)
	q.flawIf(t.Spoil(30, func() { q.bytes = append(q.bytes, q.bytes...) }), record.ErrInvalid)
	q.flawIf(t.Spoil(30, func() { q.bytes = q.bytes[:t.Rand.IntN(61)] }), record.ErrShort)

	spans := []int64{math.MaxInt64, math.MaxInt64, math.MaxInt64, 2, 1}
	q.limits = record.Limits{
		MaxBytes: int32(m.limitNear("max.message.bytes", len(q.bytes))), InflatedMaxBytes: int64(m.limitNear("inflated", len(plain))),
		NowMs: nowMs, BeforeMaxMs: model.Pick(t, "before", spans), AfterMaxMs: model.Pick(t, "after", spans),
		RequireKey: t.OneIn(4, "compacted"), ProduceVersion: model.Range[int16](t, "version", 6, 13),
	}
	if t.OneIn(4, "LogAppendTime") {
		q.limits.TimestampType = record.LogAppendTime
	}
	q.flawIf(codec == record.Zstd && q.limits.ProduceVersion < 7, record.ErrCodec)
	q.flawIf(q.limits.MaxBytes > 0 && len(q.bytes) > int(q.limits.MaxBytes), record.ErrTooLarge)
	m.validateHeader(&q, list)

	q.flawIf(!readable || len(q.records) != int(q.NumRecords), record.ErrInvalid)
	mayExceed := !readable || int64(len(plain)) > q.limits.InflatedMaxBytes
	q.flawIf(codec != record.None && q.limits.InflatedMaxBytes > 0 && mayExceed, record.ErrTooLarge)
	if m.validate(&q, len(plain)) {
		m.store(&q, len(plain))
	}
}

// refused returns the indexes of the records that break the topic's rules, and the error of the response (KIP-467).
func (q *request) refused(list []record.Record) (indexes []int32, err error) {
	createTime := q.limits.TimestampType == record.CreateTime
	inRange := func(ts int64) bool {
		return ts >= nowMs-q.limits.BeforeMaxMs && max(ts, nowMs)-nowMs <= q.limits.AfterMaxMs
	}
	mayClaimAppendTime := createTime && q.MaxTimestamp != -1 && inRange(q.MaxTimestamp)
	for i, r := range list {
		switch {
		case q.limits.RequireKey && r.Key == nil:
			err = cmp.Or(err, record.ErrInvalid)
		case createTime && r.Timestamp != -1 && !inRange(r.Timestamp), q.Attributes&appendTime != 0 && !mayClaimAppendTime:
			err = record.ErrInvalidTimestamp
		default:
			continue
		}
		indexes = append(indexes, int32(i))
	}
	return indexes, err
}

// validateHeader checks the validation that does not decompress. It may overlook only flaws of the compressed data.
func (m *machine) validateHeader(q *request, sent []record.Record) {
	info, ok := record.ValidateHeader(q.bytes, q.limits)
	if !ok {
		return
	}
	_, err := q.refused(sent)
	if err != nil || len(q.flaws) > 0 || q.Attributes&7 == 0 {
		m.t.Fatalf("the header is accepted, despite %v and %v", q.flaws, err)
	}
	if int(info.Count) > len(q.bytes) {
		m.t.Fatalf("a batch of %d bytes takes %d offsets, and nobody has counted its records", len(q.bytes), info.Count)
	}
	m.t.Same("the count", info.Count, q.NumRecords)
	if q.limits.TimestampType == record.CreateTime {
		m.t.Same("the largest timestamp", info.MaxTimestamp, newest(sent).Timestamp)
	}
}

// validate checks the full validation, and reports whether the batch is valid.
func (m *machine) validate(q *request, plainBytes int) bool {
	t := m.t
	// The broker gives a batch only the window that it is said to need.
	if _, window := record.InflateNeeds(q.bytes); window > 0 && window != m.d.WindowMaxBytes {
		m.d = record.Decompressor{WindowMaxBytes: window}
	}
	info, err := record.ValidateProduce(q.bytes, q.limits, &m.d)
	if len(q.flaws) > 0 {
		if !slices.ContainsFunc(q.flaws, func(flaw error) bool { return errors.Is(err, flaw) }) {
			t.Fatalf("the batch gets %v, want one of %v", err, q.flaws)
		}
		t.Reach("refused")
		return false
	}
	if indexes, want := q.refused(q.records); want != nil {
		var listed *record.ValidationError
		if !errors.Is(err, want) || !errors.As(err, &listed) {
			t.Fatalf("the batch gets %v, want %v", err, want)
		}
		t.Same("the numbers of refused and listed records", []int{listed.Total, len(listed.Records)}, []int{len(indexes), min(len(indexes), 128)})
		for i, r := range listed.Records {
			t.Same("a refused record", r.Index, indexes[i])
		}
		return false
	}
	m.check(err)
	t.Same("the count and the size", []int{int(info.Count), int(info.InflatedBytes)}, []int{len(q.records), plainBytes})
	if r := newest(q.records); r.Timestamp >= 0 {
		t.Same("the newest record", []int64{info.MaxTimestamp, int64(info.OffsetOfMaxTimestamp)}, []int64{r.Timestamp, r.Offset})
	}
	t.Reach("accepted")
	return true
}

// store makes a leader's changes to a valid batch, and reads its records.
func (m *machine) store(q *request, plainBytes int) {
	b := q.bytes
	if m.t.OneIn(3, "recompress") {
		var err error
		b, err = record.Recompress(nil, q.bytes, m.topicCodec, record.DefaultLevel, &m.d, &m.c, int64(plainBytes), 0)
		m.check(err)
		m.t.Same("the codec", b[22]&7, byte(m.topicCodec))
		limit := model.Pick(m.t, "limit", []int{len(b), len(b) - 1, len(b) / 2})
		_, err = record.Recompress(nil, q.bytes, m.topicCodec, record.DefaultLevel, &m.d, &m.c, int64(plainBytes), int32(limit))
		m.t.Same("the recompressed batch is too large", errors.Is(err, record.ErrTooLarge), limit < len(b))
		m.t.Reach("recompressed")
	}
	if q.limits.TimestampType == record.LogAppendTime {
		record.SetLogAppendTime(b, nowMs)
		for i := range q.records {
			q.records[i].Timestamp = nowMs
		}
	} else {
		record.SetMaxTimestamp(b, newest(q.records).Timestamp)
	}
	m.check(record.CheckCRC(b))
	it := record.NewRecords(b, &m.d, 0)
	m.t.Same("the stored largest timestamp", it.Header().MaxTimestamp, newest(q.records).Timestamp)
	for _, want := range q.records {
		if !it.Next() || !equal(*it.Record(), want) {
			m.t.Fatalf("record %d differs from the one that was sent: %v", want.Offset, it.Err())
		}
	}
	m.t.Same("more records", it.Next(), false)
	m.check(it.Err())
}

// equal tells null from empty, unlike [model.Diff].
func equal(a, b record.Record) bool {
	same := func(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }
	sameHeaders := slices.EqualFunc(a.Headers, b.Headers, func(a, b record.RecordHeader) bool { return a.Key == b.Key && same(a.Value, b.Value) })
	return a.Offset == b.Offset && a.Timestamp == b.Timestamp && same(a.Key, b.Key) && same(a.Value, b.Value) && sameHeaders
}

// readOldFormat reads a compressed message of format 0 or 1. A damaged or partial one must not pass for valid.
func (m *machine) readOldFormat() {
	t := m.t
	magic := model.Range[int8](t, "magic", 0, 1)
	stamped := magic == 1 && t.OneIn(2, "LogAppendTime")
	base := model.Range[int64](t, "offset", 0, 3)
	want := m.drawRecords()
	for i := range want {
		want[i].Offset = base + int64(i)
		want[i].Headers = nil
	}
	b := recordtest.AppendWrapper(nil, magic, model.Range(t, "codec", record.Gzip, record.Lz4), stamped, nowMs, want)
	damaged := t.Spoil(3, func() { b[8+t.Rand.IntN(30)] ^= 1 << t.Rand.IntN(8) }, func() { b = b[:model.Range(t, "bytes", 0, len(b)-1)] })
	it := record.NewMessages(b)
	t.Same("the message is valid", it.Next() && it.Message().Valid(), !damaged)
	if damaged {
		return
	}
	for i := range want {
		if magic == 0 {
			want[i].Timestamp = -1
		} else if stamped {
			want[i].Timestamp = nowMs
		}
	}
	got, err := it.Message().Records(&m.d, 0)
	if err != nil || !slices.EqualFunc(got, want, equal) || it.Next() || it.Err() != nil {
		t.Fatalf("the message has %d other records than the %d that were sent: %v", len(got), len(want), err)
	}
}
