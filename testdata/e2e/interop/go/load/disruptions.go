package main

// These workloads disturb a cluster, or measure how much a producer is disturbed.

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog-interop/gen"
	"seedlog-interop/wire"
)

func (o *options) tlsConfig() *tls.Config {
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(must(os.ReadFile(o.ca))) {
		gen.Fatal(errors.New("-ca holds no certificate"))
	}
	return &tls.Config{RootCAs: roots}
}

// writeAll sends one record to each of -partitions partitions, beginning at -partition, and waits for them.
func (o *options) writeAll(producer *kgo.Client) error {
	records := make([]*kgo.Record, o.partitions)
	for i := range records {
		records[i] = &kgo.Record{Partition: int32(o.partition + i), Value: make([]byte, o.recordBytes)}
	}
	return producer.ProduceSync(o.ctx, records...).FirstErr()
}

func retryQuickly() kgo.Opt {
	return kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond })
}

// steady sends -rate records a second, round-robin over the partitions, until its standard input ends. It prints a
// line when it begins to measure.
func steady(o *options) result {
	producer := o.producer(retryQuickly(), kgo.MaxBufferedRecords(1<<20))
	defer producer.Close()
	gen.Fatal(o.writeAll(producer))
	var done atomic.Bool
	go func() {
		must(io.Copy(io.Discard, os.Stdin))
		done.Store(true)
	}()
	fmt.Println("measuring")
	value := event(rand.New(rand.NewPCG(1, 1)), o.recordBytes)
	return o.measure(func(time.Time) (t tally) {
		for sent := 0; !done.Load(); {
			pace(o.rate, time.Now().Add(200*time.Millisecond), func(start time.Time) {
				producer.Produce(o.ctx, &kgo.Record{Partition: int32(sent % o.partitions), Value: value}, func(_ *kgo.Record, err error) {
					gen.Fatal(err)
					t.latencies = append(t.latencies, time.Since(start))
				})
				sent++
			})
		}
		gen.Fatal(producer.Flush(o.ctx))
		return t
	})
}

// purge writes a record to every partition, and measures one DeleteRecords request that empties them all.
func purge(o *options) result {
	producer := o.producer()
	defer producer.Close()
	gen.Fatal(o.writeAll(producer))
	ends := o.endOffsets(producer).Offsets()
	return o.once(func() { gen.Fatal(must(kadm.NewClient(producer).DeleteRecords(o.ctx, ends)).Error()) })
}

// storm opens -connections TLS connections at once, spread over the brokers, and keeps them until each has had a
// response. Like a client, it connects again after a failure.
func storm(o *options) result {
	config := o.tlsConfig()
	brokers := strings.Split(o.brokers, ",")
	workers := make([]worker, o.connections)
	conns := make([]*tls.Conn, o.connections)
	for i := range workers {
		workers[i] = func(time.Time) tally {
			began := time.Now()
			for conns[i] = greet(brokers[i%len(brokers)], config); conns[i] == nil; conns[i] = greet(brokers[i%len(brokers)], config) {
				time.Sleep(time.Second) // the default of reconnect.backoff.max.ms
			}
			return tally{latencies: []time.Duration{time.Since(began)}}
		}
	}
	r := o.measure(workers...)
	for _, c := range conns {
		c.Close()
	}
	return r
}

// greet returns a connection that has had a response, or nil.
func greet(broker string, config *tls.Config) *tls.Conn {
	c, err := tls.Dial("tcp", broker, config)
	if err != nil {
		return nil
	}
	if _, err = wire.NewConn(c, "load").Request(kmsg.NewPtrApiVersionsRequest()); err != nil {
		c.Close()
		return nil
	}
	return c
}
