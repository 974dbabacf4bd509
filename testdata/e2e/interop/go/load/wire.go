package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog-interop/gen"
	"seedlog-interop/wire"
)

func dial(host string, port int32) *wire.Conn {
	return wire.NewConn(must(net.Dial("tcp", net.JoinHostPort(host, strconv.Itoa(int(port))))), "load")
}

// retry calls attempt() until it succeeds, for up to a minute. It is used, for example, to wait until a new
// partition has a leader.
func retry(attempt func() error) {
	for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		err := attempt()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			gen.Fatal(err)
		}
	}
}

func (o *options) client(opts ...kgo.Opt) *kgo.Client {
	if o.ca != "" {
		opts = append(opts, kgo.DialTLSConfig(o.tlsConfig()))
	}
	defaults := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(o.brokers, ",")...), kgo.DefaultProduceTopic(o.topic),
		kgo.MetadataMinAge(10 * time.Millisecond), kgo.UnknownTopicRetries(-1),
	}
	return must(kgo.NewClient(append(defaults, opts...)...))
}

func (o *options) compression() kgo.CompressionCodec {
	codec, ok := map[string]kgo.CompressionCodec{
		"none":   kgo.NoCompression(),
		"gzip":   kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(),
		"lz4":    kgo.Lz4Compression(),
		"zstd":   kgo.ZstdCompression(),
	}[o.codec]
	if !ok {
		gen.Fatal(fmt.Errorf("unknown codec %q", o.codec))
	}
	return codec
}

// batch builds a record batch of JSON events, compressed as franz-go would.
func (o *options) batch(rng *rand.Rand) []byte {
	now := time.Now().UnixMilli()
	b := kmsg.RecordBatch{Magic: 2, PartitionLeaderEpoch: -1, FirstTimestamp: now, MaxTimestamp: now, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1}
	for b.NumRecords == 0 || len(b.Records)+o.recordBytes+100 <= o.batchBytes {
		r := kmsg.Record{OffsetDelta: b.NumRecords, Value: event(rng, o.recordBytes)}
		r.Length = int32(len(r.AppendTo(nil)) - 1) // subtract the length field itself, which is still 0 and so takes one byte
		b.Records = r.AppendTo(b.Records)
		b.LastOffsetDelta = b.NumRecords
		b.NumRecords++
	}
	if o.codec != "none" {
		records, kind := must(kgo.DefaultCompressor(o.compression())).Compress(new(bytes.Buffer), b.Records)
		b.Records = records
		b.Attributes = int16(kind)
	}
	const lengthEnd, crcAt = 12, 17
	b.Length = int32(len(b.AppendTo(nil)) - lengthEnd)
	out := b.AppendTo(nil)
	binary.BigEndian.PutUint32(out[crcAt:], crc32.Checksum(out[crcAt+4:], crc32.MakeTable(crc32.Castagnoli)))
	return out
}

// event returns a JSON object of the given size that compresses about as well as real application events.
func event(rng *rand.Rand, size int) []byte {
	words := strings.Fields("view click order refund search login cart error mobile desktop europe asia basket price stock")
	word := func() string { return words[rng.IntN(len(words))] }
	b := fmt.Appendf(nil, `{"id":"%016x","user":%d,"time":%d,"type":%q,"amount":%.2f,"note":"`,
		rng.Uint64(), rng.IntN(100_000), 1_700_000_000_000+rng.Int64N(1e6), word(), rng.Float64()*500)
	for len(b) < size {
		b = append(append(b, word()...), ' ')
	}
	return append(b[:max(size-2, 0)], `"}`...)
}
