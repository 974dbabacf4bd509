package main

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"hash/crc32"
	"io"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type header = kmsg.RecordBatch

// batch builds a batch of three records 10 ms apart. It applies the edits before it sets the length and CRC.
func batch(edits ...func(*header)) []byte {
	h := header{Magic: 2, PartitionLeaderEpoch: -1, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1}
	for _, edit := range append([]func(*header){at(nowMs), records([]byte("k"), 10, 0, 1, 2)}, edits...) {
		edit(&h)
	}
	h.Length = int32(49 + len(h.Records))
	b := h.AppendTo(nil)
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

func records(key []byte, size int, deltas ...int32) func(*header) {
	return func(h *header) {
		h.Records = nil
		h.NumRecords = int32(len(deltas))
		h.LastOffsetDelta = int32(len(deltas) - 1)
		for i, delta := range deltas {
			r := kmsg.Record{OffsetDelta: delta, TimestampDelta64: int64(10 * i), Key: key, Value: make([]byte, size)}
			r.Length = int32(len(r.AppendTo(nil)) - 1)
			h.Records = r.AppendTo(h.Records)
		}
	}
}

func at(ms int64) func(*header) {
	return func(h *header) {
		h.FirstTimestamp = ms
		h.MaxTimestamp = ms + 20
	}
}

func attributes(a int16) func(*header) { return func(h *header) { h.Attributes = a } }

func producedBy(id int64, epoch int16, first int32) func(*header) {
	return func(h *header) {
		h.ProducerID = id
		h.ProducerEpoch = epoch
		h.FirstSequence = first
	}
}

func compress[W io.WriteCloser](h *header, codec int16, open func(io.Writer) W) {
	var out bytes.Buffer
	w := open(&out)
	w.Write(h.Records)
	w.Close()
	h.Attributes = codec
	h.Records = out.Bytes()
}

func gzipped(h *header) { compress(h, 1, gzip.NewWriter) }

// zstdWindow compresses the records as a streamed frame that declares a window of 2^log bytes. Java's producer
// declares 2^25 at level 20, and 2^27 at level 22.
func zstdWindow(log byte) func(*header) {
	return func(h *header) {
		z, _ := zstd.NewWriter(nil, zstd.WithSingleSegment(false))
		h.Attributes = 4
		h.Records = z.EncodeAll(h.Records, nil)
		h.Records[5] = (log - 10) << 3
	}
}
