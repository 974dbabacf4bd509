package main

import (
	"math/rand/v2"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog-interop/gen"
)

// sustain produces records with franz-go at the rate per second given by the -rate flag, round-robin over the
// partitions. It measures the latency until each record is acknowledged.
func sustain(o *options) result {
	producer := o.producer(kgo.MaxBufferedRecords(1 << 20))
	defer producer.Close()
	value := event(rand.New(rand.NewPCG(1, 1)), o.recordBytes)
	for p := range o.partitions {
		producer.Produce(o.ctx, &kgo.Record{Partition: int32(p), Value: value}, failOnError)
	}
	gen.Fatal(producer.Flush(o.ctx))
	return o.measure(func(end time.Time) tally {
		t := o.pacedTally()
		sent := 0
		pace(o.rate, end, func(start time.Time) {
			producer.Produce(o.ctx, &kgo.Record{Partition: int32(sent % o.partitions), Value: value}, func(_ *kgo.Record, err error) {
				gen.Fatal(err)
				// No lock is needed, because franz-go runs callbacks one at a time.
				t.bytes += int64(len(value))
				t.latencies = append(t.latencies, time.Since(start))
			})
			sent++
		})
		gen.Fatal(producer.Flush(o.ctx))
		return t
	})
}

// appendFiles runs the "append" workload, a baseline that needs no broker. It appends -max-bytes to one file per
// partition in the -dir directory, and leaves their writeback to the kernel.
func appendFiles(o *options) result {
	files := make([]*os.File, o.partitions)
	for i := range files {
		files[i] = must(os.CreateTemp(o.dir, "load"))
		defer os.Remove(files[i].Name())
		defer files[i].Close()
	}
	value := event(rand.New(rand.NewPCG(1, 1)), o.recordBytes)
	return o.measure(func(end time.Time) tally {
		var t tally
		for start := time.Now(); t.bytes < o.maxBytes && start.Before(end); start = time.Now() {
			t.bytes += int64(must(files[len(t.latencies)%len(files)].Write(value)))
			t.latencies = append(t.latencies, time.Since(start))
		}
		return t
	})
}

// pacedTally preallocates a round's latencies, because growing the slice would itself add latency.
func (o *options) pacedTally() tally {
	return tally{latencies: make([]time.Duration, 0, int(o.rate*(o.duration.Seconds()+1)))}
}
