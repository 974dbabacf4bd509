package main

// These workloads serve the measurements over a network with a delay.

import (
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog-interop/gen"
	"seedlog-interop/wire"
)

// create creates the topic with all partitions on -replicas, so that the first of them leads. It waits until they are in sync.
func create(o *options) result {
	topic := kmsg.CreateTopicsRequestTopic{Topic: o.topic, NumPartitions: -1, ReplicationFactor: -1}
	for p := range int32(o.partitions) {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: o.replicaIDs()})
	}
	for setting := range strings.SplitSeq(o.settings, ",") {
		if name, value, ok := strings.Cut(setting, "="); ok {
			topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
		}
	}

	cl := o.client()
	request := kmsg.CreateTopicsRequest{TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
	return o.once(func() {
		response := must(request.RequestWith(o.ctx, cl))
		gen.Fatal(kerr.ErrorForCode(response.Topics[0].ErrorCode))
		retry(func() error { return o.checkISR(kadm.NewClient(cl), o.replicaIDs()) })
	})
}

// openIdle opens -idle connections to the first broker, and returns a function that closes them.
func (o *options) openIdle() (closeAll func()) {
	broker, _, _ := strings.Cut(o.brokers, ",")
	opened := make(chan net.Conn, o.idle)
	for range o.idle {
		go func() {
			c := must(net.Dial("tcp", broker))
			must(wire.NewConn(c, "load").Request(kmsg.NewPtrApiVersionsRequest())) // the response shows that the broker has accepted it
			opened <- c
		}()
	}

	conns := make([]net.Conn, o.idle)
	for i := range conns {
		conns[i] = <-opened
	}
	return func() {
		for _, c := range conns {
			c.Close()
		}
	}
}

// drain accepts one connection on -peers, and discards its bytes. It prints a line once it listens.
func drain(o *options) result {
	ln := must(net.Listen("tcp", o.peers))
	go func() {
		c := must(ln.Accept())
		defer c.Close()
		for buf := make([]byte, 1<<20); ; {
			if _, err := c.Read(buf); err != nil {
				return
			}
		}
	}()

	fmt.Println("listening")
	must(io.Copy(io.Discard, os.Stdin))
	os.Exit(0) // there is no result, and nobody reads the output any longer
	return result{}
}

// stream sends bytes to each of -peers as fast as TCP takes them. It is a baseline that needs no broker.
func stream(o *options) result {
	var workers []worker
	piece := make([]byte, 1<<20)
	for peer := range strings.SplitSeq(o.peers, ",") {
		c := must(net.Dial("tcp", peer))
		defer c.Close()

		workers = append(workers, func(end time.Time) (t tally) {
			for start := time.Now(); start.Before(end); start = time.Now() {
				t.bytes += int64(must(c.Write(piece)))
				t.latencies = append(t.latencies, time.Since(start))
			}
			return t
		})
	}

	o.rampUp(workers...) // this also fills the socket's buffer, so that its bytes do not count as sent
	return o.measure(workers...)
}
