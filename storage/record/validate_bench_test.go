package record_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/storage/record"
	"seedlog/storage/record/recordtest"
)

// eventBatch returns a batch of JSON records of recordBytes each, which compress about as well as real
// application events.
func eventBatch(r *rand.Rand, codec record.Codec, batchBytes, recordBytes int) []byte {
	records := make([]record.Record, batchBytes/(recordBytes+10))
	for i := range records {
		records[i] = record.Record{Timestamp: recordtest.NowMs + int64(i/8), Value: recordtest.Event(r, recordBytes)}
	}
	o := record.NewOptions(0)
	o.Codec = codec
	batch, _ := recordtest.Batch(o, records)
	return batch
}

// franzEvents is like eventBatch, but uses franz-go's compressor, so the compressed data has that client's
// framing and checksums.
func franzEvents(b *testing.B, r *rand.Rand, codec record.Codec, batchBytes int) []byte {
	compressor, err := kgo.DefaultCompressor([]kgo.CompressionCodec{
		record.Gzip: kgo.GzipCompression(), record.Snappy: kgo.SnappyCompression(), record.Lz4: kgo.Lz4Compression(), record.Zstd: kgo.ZstdCompression(),
	}[codec])
	if err != nil {
		b.Fatal(err)
	}
	plain := eventBatch(r, record.None, batchBytes, 200)
	records, _ := compressor.Compress(new(bytes.Buffer), plain[record.HeaderSize:])
	batch := append(plain[:record.HeaderSize], records...)
	binary.BigEndian.PutUint32(batch[8:], uint32(len(batch)-record.LogOverhead))
	return put16(21, int16(codec))(batch)
}

// benchValidate measures validation in uncompressed bytes per second. It cycles through several batches, so
// that the CPU's branch predictor cannot memorize one.
func benchValidate(b *testing.B, lim record.Limits, build func(*rand.Rand) []byte) {
	r, d := rand.New(rand.NewPCG(11, 12)), new(record.Decompressor)
	batches := make([][]byte, 16)
	for i := range batches {
		batches[i] = build(r)
	}
	info, err := record.ValidateProduce(batches[0], anyLimits(), d)
	if err != nil {
		b.Fatal(err)
	}
	b.SetBytes(info.InflatedBytes)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if _, err := record.ValidateProduce(batches[i%len(batches)], lim, d); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkValidate(b *testing.B) {
	for _, size := range []struct{ batch, record int }{{16 << 10, 200}, {1 << 20, 200}, {1 << 20, 1000}} {
		b.Run(fmt.Sprintf("none/%d/%d", size.batch, size.record), func(b *testing.B) {
			benchValidate(b, anyLimits(), func(r *rand.Rand) []byte { return eventBatch(r, record.None, size.batch, size.record) })
		})
	}
	for _, codec := range codecs[1:] {
		b.Run(codec.String()+"/broker", func(b *testing.B) {
			benchValidate(b, anyLimits(), func(r *rand.Rand) []byte { return eventBatch(r, codec, 64<<10, 200) })
		})
		b.Run(codec.String()+"/franz", func(b *testing.B) {
			benchValidate(b, anyLimits(), func(r *rand.Rand) []byte { return franzEvents(b, r, codec, 64<<10) })
		})
	}
}
