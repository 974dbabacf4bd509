//go:build synctests

// Package bugs_test has typical mistakes of Kafka applications, each with its fix. The report must name
// each mistake, and must have no findings for the fixed application.
package bugs_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlogtest"

	"seedlog-examples/expect"
)

const orders = 1000

// options adds the common options. Without AlwaysRetryEOF, franz-go gives up if a broker dies before its first
// response on a connection.
func options(cluster *seedlogtest.Cluster, opts ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{kgo.SeedBrokers(cluster.Brokers()...), kgo.Dialer(cluster.Dial), kgo.AllowAutoTopicCreation(), kgo.AlwaysRetryEOF()}, opts...)
}

func order(i int) *kgo.Record {
	return &kgo.Record{Topic: "orders", Key: fmt.Append(nil, "order-", i), Value: []byte("tea")}
}

// placeOrders sends four orders every 100 ms, and calls delivered() with the result of each.
func placeOrders(t *testing.T, cluster *seedlogtest.Cluster, delivered func(*kgo.Record, error), opts ...kgo.Opt) error {
	client, err := kgo.NewClient(options(cluster, append(opts, kgo.ClientID("checkout"))...)...)
	if err != nil {
		return err
	}
	defer client.Close()
	for i := range orders {
		client.Produce(t.Context(), order(i), delivered)
		if i%4 == 3 {
			time.Sleep(100 * time.Millisecond)
		}
	}
	return client.Flush(t.Context())
}

func failOnError(t *testing.T) func(*kgo.Record, error) {
	return func(_ *kgo.Record, err error) {
		if err != nil {
			t.Error(err)
		}
	}
}

// withAcks returns a producer whose buggy version uses the given acks. The fixed one uses acks=all.
func withAcks(acks kgo.Acks) expect.App {
	return func(t *testing.T, cluster *seedlogtest.Cluster, buggy bool) error {
		if buggy {
			return placeOrders(t, cluster, failOnError(t), kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite())
		}
		return placeOrders(t, cluster, failOnError(t))
	}
}

func TestAcksZero(t *testing.T) {
	expect.Named(t, seedlogtest.LostRecords, "acks=0", withAcks(kgo.NoAck()))
}

func TestAcksOne(t *testing.T) {
	expect.Named(t, seedlogtest.LostRecords, "acks=1", withAcks(kgo.LeaderAck()))
}

// This producer does not retry. The fixed version gives the failed orders to a second producer.
func TestIgnoredDeliveryErrors(t *testing.T) {
	expect.Named(t, seedlogtest.AbandonedRecords, "check the result of every send", func(t *testing.T, cluster *seedlogtest.Cluster, buggy bool) error {
		var failed []*kgo.Record
		err := placeOrders(t, cluster, func(r *kgo.Record, err error) {
			if err != nil && !buggy {
				failed = append(failed, &kgo.Record{Topic: r.Topic, Key: r.Key, Value: r.Value})
			}
		}, kgo.DisableIdempotentWrite(), kgo.RecordRetries(0))
		if err != nil {
			return err
		}
		second, err := kgo.NewClient(options(cluster, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))...)
		if err != nil {
			return err
		}
		defer second.Close()
		return second.ProduceSync(t.Context(), failed...).FirstErr()
	})
}
