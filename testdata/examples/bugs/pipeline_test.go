//go:build synctests

package bugs_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlogtest"

	"seedlog-examples/expect"
)

// A pipeline writes an invoice for each order until ctx ends or an error occurs.
type pipeline func(ctx context.Context, opts ...kgo.Opt) error

func invoices(orders []*kgo.Record) (all []*kgo.Record) {
	for _, order := range orders {
		all = append(all, &kgo.Record{Topic: "invoices", Key: order.Key, Value: []byte("3 euros")})
	}
	return all
}

// consume passes the orders of each poll to process.
func consume(ctx context.Context, opts []kgo.Opt, process func(*kgo.Client, []*kgo.Record) error) error {
	client, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer client.Close()
	for err == nil && ctx.Err() == nil {
		err = process(client, client.PollFetches(ctx).Records())
	}
	return err
}

// atLeastOnce commits the offsets of orders after their invoices are acknowledged.
func atLeastOnce(ctx context.Context, opts ...kgo.Opt) error {
	return consume(ctx, append(opts, kgo.DisableAutoCommit()), func(client *kgo.Client, orders []*kgo.Record) error {
		if err := client.ProduceSync(ctx, invoices(orders)...).FirstErr(); err != nil {
			return err
		}
		return client.CommitRecords(ctx, orders...)
	})
}

// commitFirst has the two steps of atLeastOnce in the wrong order.
func commitFirst(ctx context.Context, opts ...kgo.Opt) error {
	return consume(ctx, append(opts, kgo.DisableAutoCommit()), func(client *kgo.Client, orders []*kgo.Record) error {
		if err := client.CommitRecords(ctx, orders...); err != nil {
			return err
		}
		return client.ProduceSync(ctx, invoices(orders)...).FirstErr()
	})
}

// seekToEnd starts at the end of its partitions after every rebalance.
func seekToEnd(ctx context.Context, opts ...kgo.Opt) error {
	type offsets = map[string]map[int32]kgo.Offset
	return atLeastOnce(ctx, append(opts, kgo.AdjustFetchOffsetsFn(func(_ context.Context, assigned offsets) (offsets, error) {
		for partition := range assigned["orders"] {
			assigned["orders"][partition] = kgo.NewOffset().AtEnd() // the bug
		}
		return assigned, nil
	}))...)
}

// asynchronous hands orders to other goroutines, while auto-commit takes every polled order as processed.
func asynchronous(ctx context.Context, opts ...kgo.Opt) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	return consume(ctx, opts, func(client *kgo.Client, orders []*kgo.Record) error {
		workers.Go(func() { // the bug
			for client.ProduceSync(ctx, invoices(orders)...).FirstErr() != nil && ctx.Err() == nil {
				time.Sleep(time.Second)
			}
		})
		return nil
	})
}

// exactlyOnce writes invoices and commits offsets in one transaction.
func exactlyOnce(ctx context.Context, opts ...kgo.Opt) error {
	session, err := kgo.NewGroupTransactSession(append(opts, kgo.TransactionalID("billing"))...)
	if err != nil {
		return err
	}
	defer session.Close()
	for err == nil && ctx.Err() == nil {
		orders := session.PollFetches(ctx).Records()
		if err = session.Begin(); err == nil {
			produced := session.ProduceSync(ctx, invoices(orders)...).FirstErr() == nil
			_, err = session.End(ctx, kgo.TransactionEndTry(produced))
		}
	}
	return err
}

func serve(cluster *seedlogtest.Cluster, seed int, run pipeline) error {
	return cluster.RunService(seedlogtest.Service{
		Seed:  seed,
		Input: func(ctx context.Context) error { return feed(ctx, cluster) },
		Run: func(ctx context.Context, in *seedlogtest.Instance) error {
			return run(ctx, kgo.SeedBrokers(cluster.Brokers()...), kgo.Dialer(in.Dial), kgo.WithContext(in.Alive()),
				kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.AllowAutoTopicCreation())
		},
	})
}

// feed places 200 orders at once.
func feed(ctx context.Context, cluster *seedlogtest.Cluster) error {
	client, err := kgo.NewClient(options(cluster, kgo.ClientID("checkout"))...)
	if err != nil {
		return err
	}
	defer client.Close()
	var all []*kgo.Record
	for i := range 200 {
		all = append(all, order(i))
	}
	return client.ProduceSync(ctx, all...).FirstErr()
}

func billing(run pipeline) expect.Service {
	return func(cluster *seedlogtest.Cluster, seed int) error { return serve(cluster, seed, run) }
}

var everyOrder = seedlogtest.ExpectAtLeastOnce("orders", "invoices")

func TestCommitFirst(t *testing.T) {
	expect.ServiceBug(t, seedlogtest.MissingKeys, billing(commitFirst), billing(atLeastOnce), everyOrder)
}

func TestSeekToEnd(t *testing.T) {
	expect.ServiceBug(t, seedlogtest.MissingKeys, billing(seekToEnd), billing(atLeastOnce), everyOrder)
}

func TestAsynchronousAutoCommit(t *testing.T) {
	expect.ServiceBug(t, seedlogtest.MissingKeys, billing(asynchronous), billing(atLeastOnce), everyOrder)
}

func TestNoTransactions(t *testing.T) {
	expect.ServiceBug(t, seedlogtest.RepeatedKeys, billing(atLeastOnce), billing(exactlyOnce), seedlogtest.ExpectExactlyOnce("orders", "invoices"))
}
