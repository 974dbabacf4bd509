// Command sparse writes the records of the sparse profile to partition 0 of a topic. Among these live records
// it writes stale ones, which consumers must not see in the end. It prints the log end offset.
//
//	sparse MODE BROKER TOPIC N SEED -
//
//	superseded  batches of stale records with the keys of later live records, from many producers
//	aborted     stale records in aborted transactions, and live records in committed ones
//	spaced      stale batches of 25 kB between the live batches
//	prefixed    stale records first; the last of them share a batch with the first live records
package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog-interop/gen"
)

// perRound is the number of records in a batch.
const perRound = 10

type writer struct {
	gen.Args
	ctx context.Context
	rng *rand.Rand
}

func main() {
	w := writer{gen.Parse(), context.Background(), rand.New(rand.NewPCG(1, 2))}
	cl := w.connect()
	switch w.Verb {
	case "superseded":
		w.superseded(cl)
	case "aborted":
		w.aborted(w.connect(kgo.TransactionalID(w.Topic)))
	case "spaced":
		w.spaced(cl)
	case "prefixed":
		w.send(cl, w.stale(0))
		w.send(cl, append(w.stale(0), w.live(0)...))
		for i := perRound; i < w.N; i += perRound {
			w.send(cl, w.live(i))
		}
	default:
		gen.Fatal(fmt.Errorf("unknown mode %q", w.Verb))
	}
	// Wait for the last transaction marker, which the broker may write after it has answered EndTxn.
	admin := kadm.NewClient(cl)
	for ; w.offset(admin.ListCommittedOffsets) != w.offset(admin.ListEndOffsets); time.Sleep(10 * time.Millisecond) {
	}
	fmt.Println(w.offset(admin.ListEndOffsets))
}

func (w *writer) offset(list func(context.Context, ...string) (kadm.ListedOffsets, error)) int64 {
	offsets, err := list(w.ctx, w.Topic)
	gen.Fatal(err)
	gen.Fatal(offsets.Error())
	return offsets[w.Topic][0].Offset
}

func (w *writer) connect(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(w.Broker), kgo.DefaultProduceTopic(w.Topic), kgo.ManualFlushing(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(10*time.Millisecond))...)
	gen.Fatal(err)
	return cl
}

// superseded writes stale records and then live ones with the same keys. Compaction then removes the stale
// records, but keeps an empty batch in two cases: at the end of a segment, and for a producer's last batch.
// The records are written so that both cases occur.
func (w *writer) superseded(cl *kgo.Client) {
	plain := w.connect(kgo.DisableIdempotentWrite())
	for i := 0; i < w.N; i += perRound {
		from := plain
		if w.rng.IntN(3) == 0 {
			from = w.connect()
		}
		for range 1 + w.rng.IntN(3) {
			w.send(from, w.stale(i))
		}
		w.send(cl, w.live(i))
	}
}

func (w *writer) spaced(cl *kgo.Client) {
	for i := 0; i < w.N; i += perRound {
		if w.rng.IntN(2) == 0 {
			records := w.live(i)
			for _, r := range records {
				r.Value = bytes.Repeat([]byte(gen.Stale), 500)
			}
			w.send(cl, records)
		}
		w.send(cl, w.live(i))
	}
}

func (w *writer) aborted(cl *kgo.Client) {
	for i := 0; i < w.N; i += perRound {
		gen.Fatal(cl.BeginTransaction())
		w.send(cl, w.stale(i))
		gen.Fatal(cl.EndTransaction(w.ctx, kgo.TryAbort))
		gen.Fatal(cl.BeginTransaction())
		w.send(cl, w.live(i))
		gen.Fatal(cl.EndTransaction(w.ctx, kgo.TryCommit))
	}
}

func (w *writer) live(from int) (records []*kgo.Record) {
	for i := from; i < min(from+perRound, w.N); i++ {
		g := gen.Make(i, w.Seed, gen.Sparse)
		r := &kgo.Record{Key: g.Key, Value: g.Value, Timestamp: time.UnixMilli(g.Timestamp)}
		for _, h := range g.Headers {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Key, Value: h.Value})
		}
		records = append(records, r)
	}
	return records
}

func (w *writer) stale(from int) []*kgo.Record {
	records := w.live(from)
	for _, r := range records {
		r.Value = bytes.Repeat([]byte(gen.Stale), 1+w.rng.IntN(200))
	}
	return records
}

// send writes the records as one batch.
func (w *writer) send(cl *kgo.Client, records []*kgo.Record) {
	for _, r := range records {
		cl.Produce(w.ctx, r, func(_ *kgo.Record, err error) { gen.Fatal(err) })
	}
	gen.Fatal(cl.Flush(w.ctx))
}
