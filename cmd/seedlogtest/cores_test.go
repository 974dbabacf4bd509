package seedlogtest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/harness/rawclient"
	"seedlog/cmd/seedlogtest"
	"seedlog/storage/record"
)

const streamTopic = "streams"

// BenchmarkManyConnections is for mutex and block profiles. It has 1,000 partitions, each with a
// producer and a consumer on their own connections. An operation is one batch, written and read.
func BenchmarkManyConnections(b *testing.B) {
	for _, nodes := range []int{1, 3} {
		b.Run(fmt.Sprint("nodes=", nodes), func(b *testing.B) {
			sessionSlots := seedlogtest.Setting("max.incremental.fetch.session.cache.slots", "2000")
			c := seedlogtest.Start(b, seedlogtest.Nodes(nodes), seedlogtest.NoFaults(), sessionSlots)
			streams := openStreams(b, c.Brokers()[0], 1000, nodes)
			for _, kind := range []struct {
				name    string
				records int
				codec   record.Codec
			}{{"record", 1, record.None}, {"16KiB", 80, record.None}, {"zstd", 80, record.Zstd}} {
				b.Run(kind.name, func(b *testing.B) {
					b.ReportAllocs()
					runStreams(b, streams, batchOf(b, kind.records, kind.codec), (b.N+len(streams)-1)/len(streams))
				})
			}
		})
	}
}

func batchOf(tb testing.TB, records int, codec record.Codec) []byte {
	options := record.NewOptions(0)
	options.Codec = codec
	builder := record.NewBuilder(options, new(record.Compressor))
	for range records {
		builder.Append(record.Record{Timestamp: time.Now().UnixMilli(), Value: make([]byte, 190)})
	}
	batch, err := builder.Build(nil)
	if err != nil {
		tb.Fatal(err)
	}
	return batch
}

// stream is one partition with two connections: a producer's, and that of a consumer with a fetch session.
type stream struct {
	partition          int32
	producer, consumer *rawclient.Client
	offset             int64
	session, epoch     int32
}

// openStreams creates the topic streamTopic and returns a stream for each of its partitions, once every
// partition has served a batch.
func openStreams(tb testing.TB, broker string, partitions, replicas int) []*stream {
	leaders, err := createStreamTopic(broker, partitions, replicas)
	if err != nil {
		tb.Fatal(err)
	}
	streams := make([]*stream, partitions)
	for i, addr := range leaders {
		streams[i] = &stream{partition: int32(i), producer: dialRaw(tb, addr), consumer: dialRaw(tb, addr)}
	}
	runStreams(tb, streams, batchOf(tb, 1, record.None), 1)
	return streams
}

// createStreamTopic creates the topic, waits until every partition is served, and returns the leaders'
// addresses.
func createStreamTopic(broker string, partitions, replicas int) ([]string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(ctx, int32(partitions), int16(replicas), nil, streamTopic); err != nil {
		return nil, err
	}
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		if ends, err := admin.ListEndOffsets(ctx, streamTopic); err == nil && ends.Error() == nil && len(ends[streamTopic]) == partitions {
			break
		}
	}
	m, err := admin.Metadata(ctx, streamTopic)
	leaders := make([]string, partitions)
	for _, b := range m.Brokers {
		for _, p := range m.Topics[streamTopic].Partitions {
			if p.Leader == b.NodeID {
				leaders[p.Partition] = net.JoinHostPort(b.Host, fmt.Sprint(b.Port))
			}
		}
	}
	return leaders, err
}

// runStreams produces and fetches the batch the given number of times on each stream, concurrently.
func runStreams(tb testing.TB, streams []*stream, batch []byte, times int) {
	var running sync.WaitGroup
	errs := make([]error, len(streams))
	for i, s := range streams {
		running.Go(func() {
			for n := 0; n < times && errs[i] == nil; n++ {
				errs[i] = s.pass(batch)
			}
		})
	}
	running.Wait()
	if err := errors.Join(errs...); err != nil {
		tb.Fatal(err)
	}
}

// pass sends a Fetch that waits at the log end, and then produces the batch, which completes the Fetch.
func (s *stream) pass(batch []byte) error {
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition = s.partition
	wanted.FetchOffset = s.offset
	wanted.PartitionMaxBytes = 1 << 20
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version = 12
	fetch.MinBytes = 1
	fetch.MaxWaitMillis = 60_000
	fetch.SessionID = s.session
	fetch.SessionEpoch = s.epoch
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: streamTopic, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	produce := &kmsg.ProduceRequest{Version: 12, Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: streamTopic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: s.partition, Records: batch}}},
	}}
	produced, fetched := kmsg.ProduceResponse{Version: produce.Version}, kmsg.FetchResponse{Version: fetch.Version}
	if err := errors.Join(s.consumer.Send(fetch), s.producer.Send(produce), s.producer.Receive(&produced)); err != nil {
		return err
	}
	if err := kerr.ErrorForCode(produced.Topics[0].Partitions[0].ErrorCode); err != nil {
		return err
	}
	if err := s.consumer.Receive(&fetched); err != nil {
		return err
	}
	if len(fetched.Topics) != 1 || fetched.SessionID == 0 || len(fetched.Topics[0].Partitions[0].RecordBatches) != len(batch) {
		return fmt.Errorf("partition %d: the response at offset %d lacks the batch or a session", s.partition, s.offset)
	}
	s.offset = fetched.Topics[0].Partitions[0].HighWatermark
	s.session = fetched.SessionID
	s.epoch++
	return nil
}

func dialRaw(tb testing.TB, addr string) *rawclient.Client {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { c.Close() })
	return rawclient.New(c, "bench")
}
