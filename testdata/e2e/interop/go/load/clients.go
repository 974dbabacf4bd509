package main

import (
	"context"
	"encoding/binary"
	"errors"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog-interop/gen"
)

func (o *options) producer(opts ...kgo.Opt) *kgo.Client {
	return o.client(append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
}

// tail measures the end-to-end latency from a producer to a consumer. It spreads the records over the
// partitions round-robin.
func tail(o *options) result {
	producer := o.atSource().producer()
	ends := o.endOffsets(o.client())
	consumer := o.client(kgo.ConsumePartitions(ends.KOffsets()), kgo.Rack(o.rack))
	began := time.Now()
	defer consumer.Close() // closing the consumer also ends its fetch session on the broker
	sent := 0
	send := func(start time.Time) {
		value := binary.BigEndian.AppendUint64(make([]byte, o.recordBytes-8, o.recordBytes), uint64(start.Sub(began)))
		producer.Produce(o.ctx, &kgo.Record{Partition: int32(sent % o.partitions), Value: value}, func(_ *kgo.Record, err error) { gen.Fatal(err) })
		sent++
	}
	receive := func(ctx context.Context, t *tally) {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); !errors.Is(err, context.Canceled) {
			gen.Fatal(err)
		}
		for r := range fetches.RecordsAll() {
			start := time.Duration(binary.BigEndian.Uint64(r.Value[len(r.Value)-8:]))
			t.bytes += int64(len(r.Value))
			t.latencies = append(t.latencies, time.Since(began)-start)
		}
	}
	for range o.partitions {
		send(began)
	}
	for warmUp := new(tally); len(warmUp.latencies) < o.partitions; {
		receive(o.ctx, warmUp)
	}
	return o.measure(func(end time.Time) (t tally) {
		sending, done := context.WithCancel(o.ctx)
		go func() {
			defer done()
			pace(o.rate, end, send)
		}()
		for sending.Err() == nil {
			receive(sending, &t)
		}
		for len(t.latencies) < sent-o.partitions {
			receive(o.ctx, &t)
		}
		return t
	})
}

// failover measures the time from kill -9 until each partition has acknowledged a record sent afterwards.
func failover(o *options) result {
	if o.victim <= 0 {
		gen.Fatal(errors.New("failover needs -victim"))
	}
	producer := o.producer(retryQuickly())
	gen.Fatal(o.writeAll(producer))
	return o.once(func() {
		gen.Fatal(syscall.Kill(o.victim, syscall.SIGKILL))
		gen.Fatal(o.writeAll(producer))
	})
}
