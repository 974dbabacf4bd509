package main

import (
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog-interop/gen"
	"seedlog-interop/wire"
)

type worker = func(end time.Time) tally

// eachConnection calls prepare() to build one worker per connection, retrying after errors. It then runs and
// measures the workers.
func (o *options) eachConnection(prepare func(cl *kgo.Client, i int) (worker, error)) result {
	cl := o.client()
	workers := make([]worker, o.connections)
	for i := range workers {
		retry(func() (err error) {
			workers[i], err = prepare(cl, i)
			return err
		})
	}
	cl.Close()
	o.rampUp(workers...)
	return o.measure(workers...)
}

func (o *options) dialLeader(cl *kgo.Client, partition int32) (*wire.Conn, error) {
	m, err := kadm.NewClient(cl).Metadata(o.ctx, o.topic)
	if err != nil {
		return nil, err
	}
	p, ok := m.Topics[o.topic].Partitions[partition]
	for _, b := range m.Brokers {
		if ok && b.NodeID == p.Leader {
			return dial(b.Host, b.Port), nil
		}
	}
	return nil, fmt.Errorf("%s-%d has no leader", o.topic, partition)
}

// exchange sends a few different prebuilt requests in turn, and checks each response.
type exchange struct {
	*wire.Conn
	frames [][]byte
	sent   int
	check  func() error // receives one response
}

func (e *exchange) next() []byte {
	e.sent++
	return e.frames[e.sent%len(e.frames)]
}

// probe sends one request, and closes the connection if it fails.
func (e *exchange) probe() error {
	must(e.Write(e.next()))
	err := e.check()
	if err != nil {
		e.Close()
	}
	return err
}

// saturate keeps inFlight requests outstanding. It stops sending at the given end time, or once it has sent
// maxBytes.
func (e *exchange) saturate(end time.Time, inFlight int, maxBytes int64) (t tally) {
	var starts []time.Time
	for now := time.Now(); ; {
		var out net.Buffers
		for len(starts) < inFlight && now.Before(end) && t.bytes < maxBytes {
			out = append(out, e.next())
			starts = append(starts, now)
			t.bytes += int64(len(out[len(out)-1]))
		}
		if len(starts) == 0 {
			return t
		}
		must(out.WriteTo(e.Conn.Conn)) // only the unwrapped connection supports writev
		for more := true; more; more = e.Buffered() {
			gen.Fatal(e.check())
			now = time.Now()
			t.latencies = append(t.latencies, now.Sub(starts[0]))
			starts = starts[1:]
		}
	}
}

// paced sends at a fixed rate, without waiting for responses.
func (e *exchange) paced(end time.Time, rate float64) (t tally) {
	starts := make(chan time.Time, 1<<16)
	go func() {
		defer close(starts)
		pace(rate, end, func(start time.Time) {
			starts <- start
			t.bytes += int64(must(e.Write(e.next())))
		})
	}()
	for start := range starts {
		gen.Fatal(e.check())
		t.latencies = append(t.latencies, time.Since(start))
	}
	return t
}

const produceVersion = 11

func (o *options) produceRequest(partition int32, batch []byte) kmsg.Request {
	return &kmsg.ProduceRequest{Version: produceVersion, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: o.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}},
	}}
}

// produceExchange returns an exchange that checks Produce responses. The caller adds the frames.
func produceExchange(c *wire.Conn) *exchange {
	resp := kmsg.ProduceResponse{Version: produceVersion}
	return &exchange{Conn: c, check: func() error {
		gen.Fatal(c.Receive(&resp))
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}}
}

func produce(o *options) result {
	closeIdle := o.openIdle()
	defer closeIdle()

	rng := rand.New(rand.NewPCG(1, 2))
	batches := make([][]byte, max(1, min(16, (1<<20)/max(o.batchBytes, 1))))
	for i := range batches {
		batches[i] = o.batch(rng)
	}
	return o.eachConnection(func(cl *kgo.Client, i int) (worker, error) {
		partition := int32(i % o.partitions)
		c, err := o.dialLeader(cl, partition)
		if err != nil {
			return nil, err
		}
		e := produceExchange(c)
		for _, b := range batches {
			e.frames = append(e.frames, c.Frame(o.produceRequest(partition, b)))
		}
		return func(end time.Time) tally {
			if o.rate > 0 {
				return e.paced(end, o.rate/float64(o.connections))
			}
			return e.saturate(end, o.inFlight, o.maxBytes/int64(o.connections))
		}, e.probe()
	})
}
