// Command load runs one round of a workload against Seedlog or Kafka, and prints the result as JSON.
//
//	load produce  [flags]   sends prebuilt Produce requests, as fast as possible or at -rate
//	load crowd    [flags]   sends one prebuilt request on each connection, all at once
//	load share    [flags]   consumes partition 0 in a new share group, and accepts every record
//	load send     [flags]   sends records with franz-go, as fast as possible or at up to -rate
//	load consume  [flags]   reads the topic from its start with franz-go
//	load commit   [flags]   commits offsets with franz-go, one group per client
//	load tail     [flags]   sends -rate records a second from one franz-go client to another
//	load sustain  [flags]   sends -rate records a second with franz-go
//	load trickle  [flags]   sends one record to every partition, -rate times a second
//	load append   [flags]   writes -max-bytes to files in -dir, without a broker
//	load failover [flags]   kills -victim and waits for the next acknowledgement of each partition
//	load steady   [flags]   sends -rate records a second until its standard input ends
//	load purge    [flags]   writes to every partition, and deletes all records
//	load storm    [flags]   opens -connections TLS connections at once
//	load resume   [flags]   waits until each partition of a starting broker has acknowledged a record
//	load reassign [flags]   moves the topic to -replicas and waits until they are in sync
//	load copy     [flags]   continues the suspended -victim and waits until it has copied the topic from -source
//	load create   [flags]   creates the topic on -replicas
//	load drain    [flags]   discards the bytes of a stream, until its standard input ends
//	load stream   [flags]   sends a plain TCP stream to each of -peers, without a broker
//	load degraded [flags]   runs producers, transactions and a group until its standard input ends, and prints their ledgers
//
// The first three do not encode or decode records during the round, so that the broker is the
// bottleneck. Except for "create", the topic must exist.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"seedlog-interop/gen"
)

type options struct {
	ctx                     context.Context
	brokers, topic, codec   string
	source, ca              string
	pids, replicas, dir     string
	rack, peers, settings   string
	idle                    int
	connections, inFlight   int
	batchBytes, recordBytes int
	maxBytes                int64
	rate                    float64
	duration, ramp          time.Duration
	partitions              int
	partition, victim       int
	noAcks                  bool
}

// result holds the measurements of one round. Operations counts records for the workloads "share", "tail",
// "sustain" and "append", passes for "trickle", batches for "send", polls for "consume", and requests for the others.
type result struct {
	Operations       int64   `json:"operations"`
	Bytes            int64   `json:"bytes"`
	Seconds          float64 `json:"seconds"`
	BrokerCPUSeconds float64 `json:"broker_cpu"`
	ClientCPUSeconds float64 `json:"client_cpu"`
	P50Ms            float64 `json:"p50_ms"`
	P99Ms            float64 `json:"p99_ms"`
	P999Ms           float64 `json:"p999_ms"`
	MaxMs            float64 `json:"max_ms"`
}

// tally holds the bytes and latencies of one connection.
type tally struct {
	bytes     int64
	latencies []time.Duration
}

func must[V any](v V, err error) V {
	gen.Fatal(err)
	return v
}

func main() {
	workloads := map[string]func(*options) result{
		"produce": produce, "crowd": crowd, "send": clientProduce, "consume": clientConsume, "commit": clientCommit,
		"share": share, "tail": tail, "trickle": trickle,
		"failover": failover, "resume": resume, "reassign": reassign, "sustain": sustain, "append": appendFiles, "copy": copyBacklog,
		"steady": steady, "purge": purge, "storm": storm, "create": create, "drain": drain, "stream": stream, "degraded": degraded,
	}
	if len(os.Args) < 2 || workloads[os.Args[1]] == nil {
		gen.Fatal(fmt.Errorf("usage: load %s [flags]", strings.Join(slices.Sorted(maps.Keys(workloads)), "|")))
	}
	o := options{ctx: context.Background()}
	f := flag.NewFlagSet(os.Args[1], flag.ExitOnError)
	f.StringVar(&o.brokers, "brokers", "", "bootstrap servers")
	f.StringVar(&o.source, "source", "", "bootstrap servers of the cluster that -brokers mirrors; tail produces there, and degraded asks it for the leaders")
	f.StringVar(&o.ca, "ca", "", "certificate to trust; the franz-go clients then use TLS")
	f.StringVar(&o.topic, "topic", "", "topic")
	f.StringVar(&o.pids, "pids", "", "broker processes whose CPU time is measured, separated by commas")
	f.StringVar(&o.replicas, "replicas", "", "broker ids for create and reassign, separated by commas")
	f.StringVar(&o.settings, "settings", "", "name=value pairs for create, separated by commas")
	f.StringVar(&o.peers, "peers", "", "address that drain listens on, or those that stream sends to, separated by commas")
	f.StringVar(&o.rack, "rack", "", "client.rack of the consumer of tail")
	f.IntVar(&o.idle, "idle", 0, "idle connections to open before those of produce")
	f.StringVar(&o.dir, "dir", "", "directory that append writes to")
	f.StringVar(&o.codec, "codec", "none", "compression of produced batches")
	f.BoolVar(&o.noAcks, "no-acks", false, "send uses acks=0")
	f.IntVar(&o.connections, "connections", 1, "connections, spread over the partitions")
	f.IntVar(&o.inFlight, "in-flight", 1, "requests in flight on each connection, without -rate")
	f.IntVar(&o.batchBytes, "batch-bytes", 0, "uncompressed size of a batch; 0 is one record")
	f.IntVar(&o.recordBytes, "record-bytes", 200, "size of a record's value")
	f.Int64Var(&o.maxBytes, "max-bytes", 1<<30, "produce ends early after this many bytes")
	f.Float64Var(&o.rate, "rate", 0, "operations a second")
	f.DurationVar(&o.duration, "duration", 2*time.Second, "length of the round")
	f.DurationVar(&o.ramp, "ramp", 0, "length of an unmeasured round of produce or stream, in which TCP's windows open")
	f.IntVar(&o.partitions, "partitions", 1, "partitions of the topic")
	f.IntVar(&o.partition, "partition", 0, "first partition that failover writes to")
	f.IntVar(&o.victim, "victim", 0, "process that failover kills, or that copy continues")
	f.Parse(os.Args[2:])
	gen.Fatal(json.NewEncoder(os.Stdout).Encode(workloads[os.Args[1]](&o)))
}

// measure runs the workers concurrently, giving each the time at which the round ends. It returns their
// combined results and the CPU time used meanwhile.
func (o *options) measure(workers ...func(end time.Time) tally) result {
	brokerCPU := o.brokerCPU()
	clientCPU := cpuSeconds(os.Getpid())
	began := time.Now()
	tallies := make(chan tally)
	for _, work := range workers {
		go func() { tallies <- work(began.Add(o.duration)) }()
	}
	var all []tally
	for range workers {
		all = append(all, <-tallies)
	}
	r := result{Seconds: time.Since(began).Seconds(), BrokerCPUSeconds: o.brokerCPU() - brokerCPU, ClientCPUSeconds: cpuSeconds(os.Getpid()) - clientCPU}
	var latencies []time.Duration
	for _, t := range all {
		r.Bytes += t.bytes
		latencies = append(latencies, t.latencies...)
	}
	if len(latencies) == 0 {
		gen.Fatal(fmt.Errorf("no operation completed in %v", o.duration))
	}
	slices.Sort(latencies)
	r.Operations = int64(len(latencies))
	r.P50Ms = latencies[len(latencies)/2].Seconds() * 1000
	r.P99Ms = latencies[len(latencies)*99/100].Seconds() * 1000
	r.P999Ms = latencies[len(latencies)*999/1000].Seconds() * 1000
	r.MaxMs = latencies[len(latencies)-1].Seconds() * 1000
	return r
}

// rampUp runs the workers for the time of the -ramp flag, without measuring them.
func (o *options) rampUp(workers ...worker) {
	if o.ramp > 0 {
		ramp := *o
		ramp.duration = o.ramp
		ramp.measure(workers...)
	}
}

func (o *options) brokerCPU() (seconds float64) {
	for pid := range strings.FieldsFuncSeq(o.pids, func(r rune) bool { return r == ',' }) {
		seconds += cpuSeconds(must(strconv.Atoi(pid)))
	}
	return seconds
}

// cpuSeconds returns the CPU time that a process has used. It builds the Linux clock ID that
// clock_getcpuclockid(3) would return for pid, and reads that clock.
func cpuSeconds(pid int) float64 {
	var t unix.Timespec
	gen.Fatal(unix.ClockGettime(int32(^pid<<3|2), &t))
	return time.Duration(t.Nano()).Seconds()
}

// pace calls send() at the given rate per second until the end time. It passes the time from which to measure
// latency. Normally that is when the call was due, so that delays caused by earlier calls count. If pace
// itself slept past that time, it passes the time at which it woke up.
func pace(rate float64, end time.Time, send func(start time.Time)) {
	interval := time.Duration(float64(time.Second) / rate)
	var woke time.Time
	for due := time.Now(); due.Before(end); due = due.Add(interval) {
		if wait := time.Until(due); wait > 0 {
			time.Sleep(wait)
			woke = time.Now()
		}
		if woke.After(due) {
			send(woke)
		} else {
			send(due)
		}
	}
}
