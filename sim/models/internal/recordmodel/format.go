package recordmodel

// This file writes and reads records by Kafka's description of the format, without the help of package record.

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/sim/model"
	"seedlog/storage/record"
)

// writer encodes records. It may spoil one of their varints.
type writer struct {
	t       *model.T
	padded  bool // some varints are longer than necessary, which Kafka accepts
	spoilIn int  // counts the varints down to the spoiled one
}

func (w *writer) varint(b []byte, v int64) []byte {
	w.spoilIn--
	if w.spoilIn == 0 {
		if w.t.OneIn(4, "endless varint") {
			return append(b, bytes.Repeat([]byte{0xff}, model.Range(w.t, "bytes", 0, 11))...)
		}
		v = model.Pick(w.t, "wrong varint", []int64{v - 1, v + 1, v + 2, -v - 1, 0, -1, -2, v + 1<<20, math.MaxInt32, v + 1<<31})
	}
	b = binary.AppendVarint(b, v)
	if w.padded && w.t.Rand.IntN(4) == 0 {
		b[len(b)-1] |= 0x80
		b = append(b, 0)
	}
	return b
}

func (w *writer) nullable(b, v []byte) []byte {
	if v == nil {
		return w.varint(b, -1)
	}
	return append(w.varint(b, int64(len(v))), v...)
}

func (w *writer) records(list []record.Record) (all []byte) {
	for i, r := range list {
		b := w.varint([]byte{0}, r.Timestamp-list[0].Timestamp)
		b = w.varint(b, int64(i))
		b = w.nullable(b, r.Key)
		b = w.nullable(b, r.Value)
		b = w.varint(b, int64(len(r.Headers)))
		for _, h := range r.Headers {
			b = w.nullable(b, []byte(h.Key))
			b = w.nullable(b, h.Value)
		}
		if w.t.Rand.IntN(20*len(list)) == 0 { // the record ends early, and its length says so
			b = b[:w.t.Rand.IntN(len(b))]
		}
		all = w.nullable(all, b)
	}
	return all
}

// reader decodes the fields of records, and remembers whether one was malformed.
type reader struct {
	rest []byte
	bad  bool
}

func (r *reader) varint(maxBytes int, lo, hi int64) int64 {
	v, n := binary.Varint(r.rest)
	if n <= 0 || n > maxBytes || v < lo || v > hi {
		r.bad = true
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// bytes reads a length of at least lo, and that many bytes.
func (r *reader) bytes(lo int64) []byte {
	n := int(r.varint(5, lo, math.MaxInt32))
	r.bad = r.bad || n > len(r.rest)
	if r.bad || n < 0 {
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

// parse decodes uncompressed records. It returns nil unless all are well-formed and their offsets count from 0.
func parse(b []byte, baseTimestamp int64) (list []record.Record) {
	for all := (reader{rest: b}); len(all.rest) > 0; {
		body := all.bytes(1)
		if all.bad {
			return nil
		}
		r := reader{rest: body[1:]}
		one := record.Record{Timestamp: baseTimestamp + r.varint(10, math.MinInt64, math.MaxInt64)}
		one.Offset = r.varint(5, int64(len(list)), int64(len(list)))
		one.Key = r.bytes(-1)
		one.Value = r.bytes(-1)
		for n := r.varint(5, 0, math.MaxInt32); n > 0 && !r.bad; n-- {
			one.Headers = append(one.Headers, record.RecordHeader{Key: string(r.bytes(0)), Value: r.bytes(-1)})
		}
		if r.bad || len(r.rest) > 0 {
			return nil
		}
		list = append(list, one)
	}
	return list
}

// seal encodes a batch with the right length and CRC.
func seal(batch kmsg.RecordBatch) []byte {
	b := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}
