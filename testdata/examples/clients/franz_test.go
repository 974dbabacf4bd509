//go:build synctests

package clients_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlogtest"

	"seedlog-examples/expect"
)

func franzOptions(cluster *seedlogtest.Cluster, opts ...kgo.Opt) []kgo.Opt {
	return append(opts, kgo.SeedBrokers(cluster.Brokers()...), kgo.Dialer(cluster.Dial), kgo.AllowAutoTopicCreation())
}

func franzClient(t *testing.T, cluster *seedlogtest.Cluster, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(franzOptions(cluster, opts...)...)
	must(t, err)
	t.Cleanup(client.Close)
	return client
}

func TestFranzGo(t *testing.T) {
	inBothTimes(t, worksThroughDial(func(t *testing.T, cluster *seedlogtest.Cluster, values []string, between func()) (read []string) {
		producer := franzClient(t, cluster, kgo.DefaultProduceTopic("orders"))
		for _, value := range values {
			must(t, producer.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
		}
		between()
		consumer := franzClient(t, cluster, kgo.ConsumerGroup("shipping"), kgo.ConsumeTopics("orders"))
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		for len(read) < len(values) && ctx.Err() == nil {
			consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { read = append(read, string(r.Value)) })
		}
		return read
	}))
}

// copyRecords copies the topic "in" to the topic "out" in transactions until ctx ends. After an error it
// starts again.
func copyRecords(ctx context.Context, t *testing.T, opts []kgo.Opt) {
	for ctx.Err() == nil {
		session, err := kgo.NewGroupTransactSession(opts...)
		if err != nil {
			t.Error(err)
			return
		}
		for err == nil && ctx.Err() == nil {
			records := session.PollRecords(ctx, 5).Records()
			if err = session.Begin(); err != nil {
				break
			}
			var copies []*kgo.Record
			for _, r := range records {
				copies = append(copies, &kgo.Record{Topic: "out", Value: r.Value})
			}
			produced := session.ProduceSync(t.Context(), copies...).FirstErr() == nil
			_, err = session.End(t.Context(), kgo.TransactionEndTry(produced))
		}
		session.Close()
	}
}

// A transactional pipeline uses every API that the cluster watches for client mistakes. This one is correct,
// so the cluster's report must be empty.
func TestExactlyOncePipelineSurvivesChaos(t *testing.T) {
	expect.Survives(t, 6, func(t *testing.T, cluster *seedlogtest.Cluster) error {
		const records = 120
		ctx, stop := context.WithTimeout(t.Context(), time.Hour)
		var copiers sync.WaitGroup
		defer copiers.Wait()
		defer stop()
		for i := range 2 {
			opts := franzOptions(cluster, kgo.TransactionalID(fmt.Sprint("copier-", i)), kgo.ClientID(fmt.Sprint("copier-", i)),
				kgo.ConsumerGroup("copiers"), kgo.ConsumeTopics("in"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
			copiers.Go(func() { copyRecords(ctx, t, opts) })
		}
		producer := franzClient(t, cluster, kgo.DefaultProduceTopic("in"))
		for i := range records {
			must(t, producer.ProduceSync(ctx, kgo.KeyStringRecord(fmt.Sprint(i), fmt.Sprint(i))).FirstErr())
			time.Sleep(500 * time.Millisecond)
		}
		cluster.StopChaos()
		consumer := franzClient(t, cluster, kgo.ConsumeTopics("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		copied := map[string]bool{}
		for len(copied) < records && ctx.Err() == nil {
			for r := range consumer.PollFetches(ctx).RecordsAll() {
				if copied[string(r.Value)] {
					return fmt.Errorf("record %s was copied twice", r.Value)
				}
				copied[string(r.Value)] = true
			}
		}
		if len(copied) < records {
			return fmt.Errorf("%d of %d records were copied", len(copied), records)
		}
		return nil
	}, seedlogtest.Setting("num.partitions", "4"))
}
