package seedlogtest_test

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/harness/rawclient"
	"seedlog/cmd/seedlogtest"
)

var tieredMiB = flag.Int("tiered-mib", 512, "the size of the partition in the benchmarks of tiered storage")

const (
	tieredRecordBytes  = 16 << 10
	tieredSegmentBytes = 64 << 20
)

// tieredBench is a cluster with one tiered topic, "cold", whose replication factor is 1.
type tieredBench struct {
	*testing.B
	cluster *seedlogtest.Cluster
	admin   *kadm.Client
}

func newTieredBench(b *testing.B, opts []seedlogtest.Option, settings ...string) *tieredBench {
	opts = append(opts, seedlogtest.Setting("remote.log.storage.system.enable", "true"), seedlogtest.Setting("log.segment.delete.delay.ms", "0"),
		seedlogtest.Setting("remote.log.manager.task.interval.ms", "100"), seedlogtest.Setting("log.retention.check.interval.ms", "100"))
	x := &tieredBench{B: b, cluster: seedlogtest.Start(b, append(opts, seedlogtest.NoFaults())...)}
	x.admin = kadm.NewClient(x.client(kgo.MetadataMinAge(10 * time.Millisecond)))
	_, err := x.admin.CreateTopic(b.Context(), 1, 1, nil, "cold")
	x.check(err)
	x.set(append(settings, "remote.storage.enable=true", fmt.Sprint("segment.bytes=", tieredSegmentBytes))...)
	cl, value := x.client(kgo.MaxBufferedRecords(1024)), make([]byte, tieredRecordBytes)
	for range *tieredMiB << 20 / tieredRecordBytes {
		cl.Produce(b.Context(), &kgo.Record{Topic: "cold", Value: value}, nil)
	}
	x.check(cl.Flush(b.Context()))
	return x
}

func (x *tieredBench) check(err error) {
	x.Helper()
	if err != nil {
		x.Fatal(err)
	}
}

func (x *tieredBench) client(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(x.cluster.Brokers()...), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	x.check(err)
	x.Cleanup(cl.Close)
	return cl
}

func (x *tieredBench) set(settings ...string) {
	var changes []kadm.AlterConfig
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	got, err := x.admin.AlterTopicConfigs(x.Context(), changes, "cold")
	x.check(err)
	x.check(got[0].Err)
}

// localBytes is the size of a node's segments.
func (x *tieredBench) localBytes(node int) (n int64) {
	paths, _ := filepath.Glob(x.cluster.Node(node).Dir() + "/cold-0/*.log")
	for _, path := range paths {
		if in, err := os.Stat(path); err == nil {
			n += in.Size()
		}
	}
	return n
}

func (x *tieredBench) partition() kadm.PartitionDetail {
	topics, err := x.admin.ListTopics(x.Context(), "cold")
	x.check(err)
	return topics["cold"].Partitions[0]
}

func (x *tieredBench) poll(done func() bool) {
	for deadline := time.Now().Add(time.Duration(*tieredMiB) * 200 * time.Millisecond); !done(); time.Sleep(10 * time.Millisecond) {
		x.Helper()
		if time.Now().After(deadline) {
			x.Fatal("timed out")
		}
	}
}

// BenchmarkColdRead measures one client that reads tiered segments while the broker's download cache is empty.
// The baseline downloads the same objects directly, in 8 parallel ranges of 4 MiB, and discards them. The case
// "local" reads local segments, to show the client's own maximum speed.
func BenchmarkColdRead(b *testing.B) {
	s3, opts := startS3(b)
	x := newTieredBench(b, opts, "local.retention.bytes=0")
	x.poll(func() bool { return x.localBytes(1) == 0 })
	compare := func(name string, x *tieredBench, prepare func()) {
		for i, read := range []func(*testing.B) time.Duration{x.consume, x.fetch} {
			b.Run(name+[]string{",consumer", ",fetches"}[i], func(b *testing.B) {
				var plain, reader time.Duration
				for range b.N {
					prepare()
					plain, reader = plain+download(b, s3), reader+read(b)
				}
				b.ReportMetric(plain.Seconds()/reader.Seconds(), "of-plain")
				b.ReportMetric(float64(b.N**tieredMiB)/reader.Seconds(), "MiB/s")
			})
		}
	}
	compare("local", newTieredBench(b, []seedlogtest.Option{seedlogtest.Setting("remote.storage.dir", b.TempDir())}, "remote.log.copy.disable=true"), func() {})
	for _, c := range []struct {
		latency        time.Duration
		bytesPerSecond int64
	}{{0, 0}, {30 * time.Millisecond, 0}, {30 * time.Millisecond, 80e6}} {
		compare(fmt.Sprintf("%v,%dMBps", c.latency, c.bytesPerSecond/1e6), x, func() {
			s3.latency.Store(0)
			x.cluster.Restart()
			s3.latency.Store(int64(c.latency))
			s3.bytesPerSecond.Store(c.bytesPerSecond)
		})
	}
}

func download(b *testing.B, s3 *fakeS3) time.Duration {
	const parallel, rangeBytes = 8, 4 << 20
	client := http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: parallel}}
	defer client.CloseIdleConnections()
	sizes := s3.segments()
	var wg sync.WaitGroup
	began, slots := time.Now(), make(chan struct{}, parallel)
	for path, size := range sizes {
		for at := 0; at < size; at += rangeBytes {
			slots <- struct{}{}
			wg.Go(func() {
				defer func() { <-slots }()
				req, _ := http.NewRequest(http.MethodGet, s3.url+path, nil)
				req.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", at, at+rangeBytes-1))
				resp, err := client.Do(req)
				if err == nil {
					defer resp.Body.Close()
					_, err = io.CopyBuffer(struct{ io.Writer }{io.Discard}, resp.Body, make([]byte, 256<<10))
				}
				if err != nil {
					b.Error(err)
				}
			})
		}
	}
	wg.Wait()
	return time.Since(began)
}

func (x *tieredBench) consume(b *testing.B) time.Duration {
	cl := x.client(kgo.ConsumeTopics("cold"))
	defer cl.Close()
	began := time.Now()
	for left := *tieredMiB << 20 / tieredRecordBytes; left > 0; {
		fetches := cl.PollFetches(b.Context())
		left -= fetches.NumRecords()
		if fetches.Err() != nil {
			b.Fatal(fetches.Err())
		}
	}
	return time.Since(began)
}

// fetch reads the partition in fetches of 1 MiB, like tieredBench.consume, but it reuses one buffer and does
// not decode records.
func (x *tieredBench) fetch(b *testing.B) time.Duration {
	conn, err := net.Dial("tcp", x.cluster.Brokers()[0])
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.Version = 11
	req.MinBytes = 1
	req.MaxWaitMillis = 500
	p.PartitionMaxBytes = 1 << 20
	began, client := time.Now(), rawclient.New(conn, "bench")
	for p.FetchOffset < int64(*tieredMiB<<20/tieredRecordBytes) {
		req.Topics = []kmsg.FetchRequestTopic{{Topic: "cold", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		resp := kmsg.FetchResponse{Version: req.Version}
		if err := errors.Join(client.Send(req), client.Receive(&resp)); err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			b.Fatalf("the fetch failed at offset %d: %v", p.FetchOffset, err)
		}
		var batch kmsg.RecordBatch
		for rest := resp.Topics[0].Partitions[0].RecordBatches; batch.ReadFrom(rest) == nil; rest = rest[12+batch.Length:] {
			p.FetchOffset = batch.FirstOffset + int64(batch.LastOffsetDelta) + 1
		}
	}
	return time.Since(began)
}

// BenchmarkProduceDuringUploads compares the p99 latency of Produce with and without uploads. It sends 500
// requests a second to the partition whose segments are being uploaded at 50 MB/s.
func BenchmarkProduceDuringUploads(b *testing.B) {
	s3, opts := startS3(b)
	s3.dropSegments.Store(true)
	x := newTieredBench(b, append(opts, seedlogtest.Setting("remote.log.manager.copy.max.bytes.per.second", "50000000")), "remote.log.copy.disable=true")
	cl := x.client(kgo.ProducerLinger(0))
	latencies := map[bool][]time.Duration{}
	x.poll(func() bool {
		for _, uploads := range []bool{false, true} {
			x.set(fmt.Sprint("remote.log.copy.disable=", !uploads))
			time.Sleep(500 * time.Millisecond) // lets an upload in progress finish
			for end := time.Now().Add(2 * time.Second); time.Now().Before(end); time.Sleep(2 * time.Millisecond) {
				began := time.Now()
				x.check(cl.ProduceSync(b.Context(), &kgo.Record{Topic: "cold", Value: make([]byte, 1024)}).FirstErr())
				latencies[uploads] = append(latencies[uploads], time.Since(began))
			}
		}
		return s3.dropped.Load() >= int64(*tieredMiB)<<20-2*tieredSegmentBytes
	})
	p99 := func(list []time.Duration) float64 { slices.Sort(list); return list[len(list)*99/100].Seconds() }
	b.ReportMetric(p99(latencies[true])/p99(latencies[false]), "p99-ratio")
	b.ReportMetric(p99(latencies[true])*1e3, "p99-ms")
}

// BenchmarkBackup reports how fast one broker backs up a backlog, if the store takes 30 ms and moves 80 MB/s for each request.
// Use -cpu to choose the cores from which the broker derives its uploads.
func BenchmarkBackup(b *testing.B) {
	s3, opts := startS3(b)
	s3.dropSegments.Store(true)
	s3.latency.Store(int64(30 * time.Millisecond))
	s3.bytesPerSecond.Store(80e6)
	x := newTieredBench(b, append(opts, seedlogtest.Setting("remote.storage.backup.interval.ms", "20000")), "remote.log.copy.disable=true")
	x.set("remote.storage.backup.records.enable=true")

	// The first backup begins at a time of the broker's choice, so the measurement begins with its first pack.
	x.poll(func() bool { return s3.dropped.Load() > 0 })
	began := time.Now().Add(-s3.delay(8 << 20))
	size := int64(*tieredMiB) << 20
	x.poll(func() bool { return s3.dropped.Load() >= size })
	b.ReportMetric(float64(size)/1e6/time.Since(began).Seconds(), "MB/s")
	b.ReportMetric(0, "ns/op")
}

// BenchmarkNewFollower reports how many bytes a new replica of a tiered partition copies, and how long it
// takes to join the ISR.
func BenchmarkNewFollower(b *testing.B) {
	opts := []seedlogtest.Option{seedlogtest.Nodes(2), seedlogtest.Setting("remote.storage.dir", b.TempDir())}
	x := newTieredBench(b, opts, fmt.Sprint("local.retention.bytes=", tieredSegmentBytes))
	leader := x.partition().Leader
	x.poll(func() bool { return x.localBytes(int(leader)) <= 2*tieredSegmentBytes })
	x.set("local.retention.bytes=-2") // turns off the local limit, so that the follower keeps all that it copies
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign("cold", 0, []int32{leader, 3 - leader})
	began := time.Now()
	_, err := x.admin.AlterPartitionAssignments(b.Context(), req)
	x.check(err)
	x.poll(func() bool { return len(x.partition().ISR) == 2 })
	b.ReportMetric(time.Since(began).Seconds(), "s-to-ISR")
	b.ReportMetric(float64(x.localBytes(int(3-leader))>>20), "MiB-copied")
}
