package main

import (
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog-interop/gen"
)

// trickle writes one record to every partition, -rate times a second. Each such pass counts as one operation.
func trickle(o *options) result {
	producer := o.producer(kgo.ManualFlushing(), kgo.MaxBufferedRecords(o.partitions), kgo.MetadataMinAge(500*time.Millisecond))
	defer producer.Close()
	value := event(rand.New(rand.NewPCG(1, 1)), o.recordBytes)
	return o.measure(func(end time.Time) (t tally) {
		pace(o.rate, end, func(start time.Time) {
			for p := range int32(o.partitions) {
				producer.Produce(o.ctx, &kgo.Record{Partition: p, Value: value}, func(_ *kgo.Record, err error) { gen.Fatal(err) })
			}
			gen.Fatal(producer.Flush(o.ctx))
			t.bytes += int64(o.partitions * len(value))
			t.latencies = append(t.latencies, time.Since(start))
		})
		return t
	})
}
