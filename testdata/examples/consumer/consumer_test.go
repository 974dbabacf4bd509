//go:build synctests

// Package consumer_test shows how a test finds the bug in an application that commits offsets before it has
// processed the records.
package consumer_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlogtest"

	"seedlog-examples/expect"
)

// ship processes orders until ctx ends or the consumer loses its partitions. Its caller restarts it.
func ship(ctx context.Context, opts []kgo.Opt, commitFirst bool, process func(*kgo.Record)) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	client, err := kgo.NewClient(append(opts, kgo.ConsumerGroup("shipping"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
		kgo.OnPartitionsLost(func(context.Context, *kgo.Client, map[string][]int32) { stop() }))...)
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		orders := client.PollFetches(ctx).Records()
		if commitFirst {
			client.CommitRecords(ctx, orders...) // the bug
		}
		for _, order := range orders {
			if ctx.Err() != nil {
				break // another consumer may own the partition now
			}
			process(order)
			if !commitFirst {
				client.CommitRecords(ctx, order) // if this fails, the order is processed again
			}
		}
	}
	return nil
}

const orders = 100

func TestCommitBeforeProcessing(t *testing.T) {
	expect.BugOnlyUnderChaos(t, func(t *testing.T, cluster *seedlogtest.Cluster, buggy bool) error {
		opts := []kgo.Opt{kgo.SeedBrokers(cluster.Brokers()...), kgo.Dialer(cluster.Dial)}
		placeOrders(t, opts)
		ctx, finish := context.WithTimeout(t.Context(), 4*time.Minute)
		defer finish()
		shipped := map[string]bool{}
		for ctx.Err() == nil {
			err := ship(ctx, opts, buggy, func(order *kgo.Record) {
				time.Sleep(400 * time.Millisecond)
				shipped[string(order.Value)] = true
				if len(shipped) == orders {
					finish()
				}
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		if len(shipped) < orders {
			return fmt.Errorf("%d of %d orders were never shipped", orders-len(shipped), orders)
		}
		return nil
	})
}

func placeOrders(t *testing.T, opts []kgo.Opt) {
	client, err := kgo.NewClient(append(opts, kgo.DefaultProduceTopic("orders"), kgo.AllowAutoTopicCreation())...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var records []*kgo.Record
	for i := range orders {
		records = append(records, kgo.StringRecord(fmt.Sprint("order ", i)))
	}
	if err := client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}
