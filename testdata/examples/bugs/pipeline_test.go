//go:build synctests

package bugs_test

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlogtest"

	"seedlog-examples/expect"
)

// A pipeline writes an invoice for each order until ctx ends or an error occurs.
type pipeline func(ctx context.Context, opts []kgo.Opt) error

func invoices(orders []*kgo.Record) (all []*kgo.Record) {
	for _, order := range orders {
		all = append(all, &kgo.Record{Topic: "invoices", Key: order.Key, Value: []byte("3 euros")})
	}
	return all
}

// closeOnCrash closes a client when ctx ends or the returned function is called. Only Close ends a write whose
// outcome is unknown.
func closeOnCrash(ctx context.Context, client interface{ Close() }) func() {
	ctx, cancel := context.WithCancel(ctx)
	closed := make(chan struct{})
	context.AfterFunc(ctx, func() { client.Close(); close(closed) })
	return func() { cancel(); <-closed }
}

// atLeastOnce commits the offsets of orders after their invoices are acknowledged.
func atLeastOnce(ctx context.Context, opts []kgo.Opt) error {
	client, err := kgo.NewClient(append(opts, kgo.AutoCommitMarks())...)
	if err != nil {
		return err
	}
	defer closeOnCrash(ctx, client)()
	for ctx.Err() == nil {
		orders := client.PollFetches(ctx).Records()
		if err := client.ProduceSync(ctx, invoices(orders)...).FirstErr(); err != nil {
			return err
		}
		client.MarkCommitRecords(orders...)
	}
	return nil
}

// seekToEnd starts at the end of its partitions after every rebalance.
func seekToEnd(ctx context.Context, opts []kgo.Opt) error {
	type offsets = map[string]map[int32]kgo.Offset
	return atLeastOnce(ctx, append(opts, kgo.AdjustFetchOffsetsFn(func(_ context.Context, assigned offsets) (offsets, error) {
		for partition := range assigned["orders"] {
			assigned["orders"][partition] = kgo.NewOffset().AtEnd() // the bug
		}
		return assigned, nil
	})))
}

// asynchronous hands orders to other goroutines, while auto-commit takes every polled order as processed.
func asynchronous(ctx context.Context, opts []kgo.Opt) error {
	client, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer closeOnCrash(ctx, client)()
	var workers sync.WaitGroup
	defer workers.Wait()
	for ctx.Err() == nil {
		orders := client.PollFetches(ctx).Records()
		workers.Go(func() { // the bug
			time.Sleep(2 * time.Second)
			client.ProduceSync(ctx, invoices(orders)...)
		})
	}
	return nil
}

// exactlyOnce writes invoices and commits offsets in one transaction.
func exactlyOnce(ctx context.Context, opts []kgo.Opt) error {
	session, err := kgo.NewGroupTransactSession(append(opts, kgo.TransactionalID("billing"), kgo.TransactionTimeout(10*time.Second))...)
	if err != nil {
		return err
	}
	defer closeOnCrash(ctx, session)()
	for err == nil && ctx.Err() == nil {
		orders := session.PollFetches(ctx).Records()
		if err = session.Begin(); err == nil {
			produced := session.ProduceSync(ctx, invoices(orders)...).FirstErr() == nil
			_, err = session.End(ctx, kgo.TransactionEndTry(produced))
		}
	}
	return err
}

// runUntilCrash runs a pipeline for a time, and then cuts its connections as the end of a process would.
func runUntilCrash(t *testing.T, cluster *seedlogtest.Cluster, run pipeline, lifetime time.Duration) {
	alive, crash := context.WithTimeout(t.Context(), lifetime)
	defer crash()
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if alive.Err() != nil {
			return nil, net.ErrClosed
		}
		conn, err := cluster.Dial(ctx, network, address)
		if err == nil {
			context.AfterFunc(alive, func() { conn.Close() })
		}
		return conn, err
	}
	for ; alive.Err() == nil; time.Sleep(time.Second) {
		t.Log("the pipeline ended: ", run(alive, options(cluster, kgo.WithContext(alive), kgo.Dialer(dial), kgo.ClientID("billing"),
			kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.AutoCommitInterval(time.Second),
			kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(time.Second))))
	}
	cluster.NoteCrash()
}

// billing returns an application that crashes twice under chaos, and then has time to finish.
func billing(withBug, fixed pipeline) expect.App {
	return func(t *testing.T, cluster *seedlogtest.Cluster, buggy bool) error {
		run := fixed
		if buggy {
			run = withBug
		}
		placed := make(chan error, 1)
		go func() { placed <- placeOrders(t, cluster, failOnError(t)) }()
		runUntilCrash(t, cluster, run, 8500*time.Millisecond)
		runUntilCrash(t, cluster, run, 14*time.Second)
		cluster.StopChaos()
		err := <-placed
		runUntilCrash(t, cluster, run, 40*time.Second)
		return err
	}
}

func TestSeekToEnd(t *testing.T) {
	expect.Named(t, seedlogtest.SkippedRecords, "seek to the end", billing(seekToEnd, atLeastOnce))
}

func TestAsynchronousAutoCommit(t *testing.T) {
	expect.Named(t, seedlogtest.MissingKeys, "auto-commit", billing(asynchronous, atLeastOnce), seedlogtest.ExpectAtLeastOnce("orders", "invoices"))
}

func TestNoTransactions(t *testing.T) {
	expect.Named(t, seedlogtest.RepeatedKeys, "without transactions", billing(atLeastOnce, exactlyOnce), seedlogtest.ExpectExactlyOnce("orders", "invoices"))
}
