// Command cleanup drives retention and compaction on a single Seedlog or Kafka broker.
//
//	cleanup history ADDRESS TOPIC DELETE_RETENTION_MS   writes a fixed keyed history
//	cleanup fill    ADDRESS TOPIC RECORDS KEYS KEY_BYTES
//	cleanup compact ADDRESS TOPIC MINUTES               rolls the log, enables compaction, prints the active base offset
//	cleanup read    ADDRESS TOPIC                       prints all records, aborted ones too
//	cleanup load    ADDRESS TOPIC                       produces and commits offsets until it is killed
package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog-interop/gen"
)

type target struct {
	ctx            context.Context
	address, topic string
	client         *kgo.Client
	admin          *kadm.Client
}

func must[V any](v V, err error) V {
	gen.Fatal(err)
	return v
}

func main() {
	t := target{ctx: context.Background(), address: os.Args[2], topic: os.Args[3]}
	t.client = t.connect(kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	t.admin = kadm.NewClient(t.client)
	number := func(i int) int { return must(strconv.Atoi(os.Args[i])) }
	switch os.Args[1] {
	case "history":
		t.history(number(4))
	case "fill":
		t.fill(number(4), number(5), number(6))
	case "compact":
		t.compact(number(4))
	case "read":
		t.read()
	case "load":
		t.load()
	default:
		gen.Fatal(fmt.Errorf("unknown verb %q", os.Args[1]))
	}
}

func (t *target) connect(opts ...kgo.Opt) *kgo.Client {
	return must(kgo.NewClient(append(opts, kgo.SeedBrokers(t.address), kgo.DefaultProduceTopic(t.topic),
		kgo.ProducerBatchMaxBytes(16<<10), kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1))...))
}

func (t *target) create(partitions int32, settings ...string) {
	configs := map[string]*string{}
	for _, s := range append(settings, "retention.ms=-1", "min.cleanable.dirty.ratio=0") {
		name, value, _ := strings.Cut(s, "=")
		configs[name] = &value
	}
	must(t.admin.CreateTopic(t.ctx, partitions, 1, configs, t.topic))
}

func (t *target) lastStable() int64 {
	o, _ := must(t.admin.ListCommittedOffsets(t.ctx, t.topic)).Lookup(t.topic, 0)
	return o.Offset
}

// history writes a fixed sequence of keyed records. It includes every codec, tombstones, empty and null keys,
// and committed and aborted transactions.
func (t *target) history(deleteRetentionMs int) {
	t.create(1, "internal.segment.bytes=20000", "segment.ms=600000", fmt.Sprint("delete.retention.ms=", deleteRetentionMs))
	transactional := t.connect(kgo.TransactionalID(t.topic))
	producers := []*kgo.Client{t.client, transactional}
	for _, c := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		producers = append(producers, t.connect(kgo.ProducerBatchCompression(c)))
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for round := range 150 {
		records := make([]*kgo.Record, 1+rng.IntN(60))
		for i := range records {
			records[i] = drawRecord(rng, round)
		}
		p := producers[rng.IntN(len(producers))]
		if p == transactional {
			gen.Fatal(p.BeginTransaction())
		}
		gen.Fatal(p.ProduceSync(t.ctx, records...).FirstErr())
		if p == transactional {
			gen.Fatal(p.EndTransaction(t.ctx, rng.IntN(2) == 0))
			for t.lastStable() <= records[len(records)-1].Offset { // wait for the marker, so that it gets the same offset in every run
				time.Sleep(5 * time.Millisecond)
			}
		}
	}
	// target.compact later writes the same key, so compaction will empty this batch. It must keep the empty batch,
	// which holds the producer's last sequence number.
	gen.Fatal(producers[2].ProduceSync(t.ctx, kgo.KeyStringRecord(rollKey, "")).FirstErr())
}

func drawRecord(rng *rand.Rand, round int) *kgo.Record {
	k := rng.IntN(1 + rng.IntN(1000))
	r := &kgo.Record{
		Key: fmt.Appendf(nil, "%0*d", k%40, k), Value: []byte(strings.Repeat("value ", rng.IntN(10))),
		Timestamp: time.UnixMilli(1_700_000_000_000 + rng.Int64N(1000)),
		Headers:   []kgo.RecordHeader{{Key: "round", Value: fmt.Append(nil, round)}},
	}
	if special := [][]byte{nil, {}, {0, 0, 0, 0}, {0, 0, 0, 1}}; k < len(special) { // the last two equal the keys of the abort and commit markers
		r.Key = special[k]
	}
	if rng.IntN(6) == 0 {
		r.Value = nil
	}
	return r
}

func (t *target) fill(records, keys, keyBytes int) {
	t.create(1, "segment.bytes=104857600", "segment.ms=600000")
	rng := rand.New(rand.NewPCG(1, 2))
	value := make([]byte, 20)
	now := time.Now()
	for range records {
		r := &kgo.Record{Key: fmt.Appendf(nil, "%0*d", keyBytes, rng.IntN(keys)), Value: value, Timestamp: now}
		t.client.Produce(t.ctx, r, func(_ *kgo.Record, err error) { gen.Fatal(err) })
	}
	gen.Fatal(t.client.Flush(t.ctx))
}

// rollKey is the key of the records that roll a log. Their timestamps differ from run to run.
const rollKey = "roll"

// compact rolls the log and enables compaction. It forces the roll by appending a record whose timestamp is
// the given number of minutes in the future. That timestamp must be more than segment.ms after the previous
// record's.
func (t *target) compact(minutes int) {
	r := &kgo.Record{Key: []byte(rollKey), Value: []byte{}, Timestamp: time.Now().Add(time.Duration(minutes) * time.Minute)}
	gen.Fatal(t.client.ProduceSync(t.ctx, r).FirstErr())
	gen.Fatal(must(t.admin.AlterTopicConfigs(t.ctx, []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, t.topic))[0].Err)
	fmt.Println(r.Offset)
}

func (t *target) read() {
	c := t.connect(kgo.ConsumeTopics(t.topic))
	for next, end := int64(0), t.lastStable(); next < end; {
		fetches := c.PollFetches(t.ctx)
		gen.Fatal(fetches.Err())
		for r := range fetches.RecordsAll() {
			next = r.Offset + 1
			if string(r.Key) == rollKey {
				r.Timestamp = time.UnixMilli(0)
			}
			fmt.Printf("%d %d %q %q tombstone=%v %q\n", r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value, r.Value == nil, r.Headers)
		}
	}
}

// load produces and consumes 2 MB/s, and commits 160 offsets a second with 500 bytes of metadata each.
func (t *target) load() {
	const partitions = 8
	t.create(partitions, "segment.bytes=1048576", "retention.bytes=4194304")
	go func() {
		for c := t.connect(kgo.ConsumeTopics(t.topic)); ; {
			gen.Fatal(c.PollFetches(t.ctx).Err())
		}
	}()
	p := t.connect(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	value := make([]byte, 12_500)
	for range time.Tick(50 * time.Millisecond) {
		var records []*kgo.Record
		for i := range int32(partitions) {
			records = append(records, &kgo.Record{Partition: i, Value: value})
		}
		gen.Fatal(p.ProduceSync(t.ctx, records...).FirstErr())
		var offsets kadm.Offsets
		for _, r := range records {
			offsets.Add(kadm.Offset{Topic: t.topic, Partition: r.Partition, At: r.Offset, Metadata: strings.Repeat("m", 500)})
		}
		gen.Fatal(t.admin.CommitAllOffsets(t.ctx, t.topic, offsets))
	}
}
