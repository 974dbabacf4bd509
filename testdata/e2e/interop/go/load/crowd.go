package main

import (
	"math/rand/v2"
	"net"
	"time"

	"seedlog-interop/gen"
	"seedlog-interop/wire"
)

// javaSendBuffer is the default of the Java producer's send.buffer.bytes.
const javaSendBuffer = 128 << 10

// crowd sends one prebuilt request on each of many new connections to a single broker, all at once.
func crowd(o *options) result {
	batch := o.batch(rand.New(rand.NewPCG(1, 2)))
	frames := make([][]byte, o.partitions)
	workers := make([]worker, o.connections)
	for i := range workers {
		socket := must(net.Dial("tcp", o.brokers))
		gen.Fatal(socket.(*net.TCPConn).SetWriteBuffer(javaSendBuffer))
		c := wire.NewConn(socket, "load")
		partition := i % o.partitions
		if frames[partition] == nil {
			frames[partition] = c.Frame(o.produceRequest(int32(partition), batch))
		}
		e := produceExchange(c)
		e.frames = append(e.frames, frames[partition])
		workers[i] = func(time.Time) tally {
			began := time.Now()
			gen.Fatal(e.probe())
			return tally{int64(len(batch)), []time.Duration{time.Since(began)}}
		}
	}
	return o.measure(workers...)
}
