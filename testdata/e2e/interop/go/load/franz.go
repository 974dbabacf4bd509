package main

// These workloads use franz-go as an application would, with one client for each of -connections.

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog-interop/gen"
)

// eachClient measures one worker for each client. The callback prepares a worker, and must warm up its client.
func (o *options) eachClient(prepare func(i int) (*kgo.Client, worker)) result {
	workers := make([]worker, o.connections)
	for i := range workers {
		var cl *kgo.Client
		cl, workers[i] = prepare(i)
		defer cl.Close()
	}
	return o.measure(workers...)
}

// clientProduce sends records as fast as the clients can, or up to -rate batches a second in all. Without -batch-bytes, each client waits for the
// acknowledgement of a record before it sends the next one. The result counts the bytes of the values.
func clientProduce(o *options) result {
	rng := rand.New(rand.NewPCG(1, 2))
	values := make([][]byte, max(16, (4<<20)/o.recordBytes))
	for i := range values {
		values[i] = event(rng, o.recordBytes)
	}
	opts := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(o.compression()), kgo.ProducerLinger(0)}
	if o.batchBytes > 0 {
		opts = append(opts, kgo.ProducerBatchMaxBytes(int32(o.batchBytes)), kgo.ProducerLinger(5*time.Millisecond))
	}
	if o.noAcks {
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	}
	return o.eachClient(func(i int) (*kgo.Client, worker) {
		cl := o.client(opts...)
		sent := i * len(values) / o.connections
		partition := int32(i % o.partitions)
		next := func() *kgo.Record {
			sent++
			return &kgo.Record{Partition: partition, Value: values[sent%len(values)]}
		}
		gen.Fatal(cl.ProduceSync(o.ctx, next()).FirstErr())
		return cl, func(end time.Time) (t tally) {
			began := time.Now()
			for start := began; start.Before(end) && t.bytes < o.maxBytes/int64(o.connections); start = time.Now() {
				if o.batchBytes == 0 {
					gen.Fatal(cl.ProduceSync(o.ctx, next()).FirstErr())
					t.bytes += int64(o.recordBytes)
				}
				for range o.batchBytes / o.recordBytes {
					cl.Produce(o.ctx, next(), failOnError)
					t.bytes += int64(o.recordBytes)
				}
				t.latencies = append(t.latencies, time.Since(start))
				if o.rate > 0 {
					dueSeconds := float64(len(t.latencies)*o.connections) / o.rate
					time.Sleep(time.Duration(dueSeconds*float64(time.Second)) - time.Since(began))
				}
			}
			gen.Fatal(cl.Flush(o.ctx))
			if o.noAcks {
				o.awaitEnd(cl, partition, 1+t.bytes/int64(o.recordBytes))
			}
			return t
		}
	})
}

// awaitEnd waits until the broker has appended the records that it does not acknowledge.
func (o *options) awaitEnd(cl *kgo.Client, partition int32, end int64) {
	retry(func() error {
		if got := o.endOffsets(cl)[o.topic][partition].Offset; got < end {
			return fmt.Errorf("partition %d has %d of %d records", partition, got, end)
		}
		return nil
	})
}

func failOnError(_ *kgo.Record, err error) { gen.Fatal(err) }

// clientCommit commits one offset after the other, in one group for each client.
func clientCommit(o *options) result {
	return o.eachClient(func(i int) (*kgo.Client, worker) {
		cl := o.client()
		offset := int64(0)
		admin := kadm.NewClient(cl)
		group := fmt.Sprint("load-", i)
		commit := func() error {
			offset++
			return admin.CommitAllOffsets(o.ctx, group, kadm.Offsets{o.topic: {0: {Topic: o.topic, At: offset, LeaderEpoch: -1}}})
		}
		retry(commit)
		return cl, func(end time.Time) (t tally) {
			for start := time.Now(); start.Before(end); start = time.Now() {
				gen.Fatal(commit())
				t.latencies = append(t.latencies, time.Since(start))
			}
			return t
		}
	})
}

// clientConsume reads one partition with each client, from its start to its end or the end of the round.
func clientConsume(o *options) result {
	ends := o.endOffsets(o.client())
	return o.eachClient(func(i int) (*kgo.Client, worker) {
		cl := o.client()
		partition := int32(i % o.partitions)
		gen.Fatal(cl.Ping(o.ctx))
		return cl, func(end time.Time) (t tally) {
			cl.AddConsumePartitions(map[string]map[int32]kgo.Offset{o.topic: {partition: kgo.NewOffset().AtStart()}})
			for start, next := time.Now(), int64(0); start.Before(end) && next < ends[o.topic][partition].Offset; start = time.Now() {
				fetches := cl.PollFetches(o.ctx)
				gen.Fatal(fetches.Err())
				for r := range fetches.RecordsAll() {
					t.bytes += int64(len(r.Value))
					next = r.Offset + 1
				}
				t.latencies = append(t.latencies, time.Since(start))
			}
			return t
		}
	})
}
