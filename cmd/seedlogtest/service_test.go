//go:build synctests

package seedlogtest_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/seedlogtest"
)

var serviceSeeds = flag.Int("service-seeds", 2, "the number of seeds for each service")

// copier copies orders to invoices. Its value names its bug or its way of working.
type copier string

func invoicesFor(orders []*kgo.Record) (invoices []*kgo.Record) {
	for _, order := range orders {
		invoices = append(invoices, &kgo.Record{Topic: "invoices", Key: order.Key})
	}
	return invoices
}

func (mode copier) run(ctx context.Context, opts ...kgo.Opt) error {
	if mode == "has acks=1" {
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	}
	cl, err := kgo.NewClient(append(opts, kgo.DisableAutoCommit())...)
	if err != nil {
		return err
	}
	defer cl.Close()
	for err == nil && ctx.Err() == nil {
		orders := cl.PollFetches(ctx).Records()
		if strings.HasSuffix(string(mode), "every 30 s") {
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(30 * time.Second):
			}
		}
		if strings.HasPrefix(string(mode), "commits first") {
			err = cl.CommitRecords(ctx, orders...)
		}
		results := make(chan error, len(orders))
		for _, invoice := range invoicesFor(orders) {
			cl.Produce(ctx, invoice, func(_ *kgo.Record, err error) { results <- err })
		}
		if stopped := cl.Flush(ctx); stopped != nil && mode == "does not flush" {
			return cl.CommitRecords(context.Background(), orders...)
		} else if stopped != nil {
			return stopped
		}
		for range orders {
			if failure := <-results; failure != nil && mode != "ignores errors" {
				err = failure
			}
		}
		if err == nil {
			err = cl.CommitRecords(ctx, orders...)
		}
	}
	return err
}

func (mode copier) transact(ctx context.Context, in *seedlogtest.Instance, opts ...kgo.Opt) error {
	// No successor fences this ID, so the transaction of a killed instance blocks all others until RunService expires it.
	id := fmt.Sprint("billing-", in.ID, "-", time.Now().UnixNano())
	session, err := kgo.NewGroupTransactSession(append(opts, kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute))...)
	if err != nil {
		return err
	}
	defer session.Close()
	for err == nil && ctx.Err() == nil {
		orders := session.PollFetches(ctx).Records()
		if err = session.Begin(); err != nil {
			break
		}
		produced := session.ProduceSync(ctx, invoicesFor(orders)...).FirstErr() == nil
		if !produced && mode == "transacts without a rewind" {
			err = session.Client().EndTransaction(ctx, kgo.TryAbort)
		} else {
			_, err = session.End(ctx, kgo.TransactionEndTry(produced))
		}
	}
	return err
}

func (mode copier) service(c client, seed, instances int) seedlogtest.Service {
	return seedlogtest.Service{
		Seed: seed, Instances: instances,
		Run: func(ctx context.Context, in *seedlogtest.Instance) error {
			opts := []kgo.Opt{
				kgo.SeedBrokers(c.Brokers()...), kgo.Dialer(in.Dial), kgo.WithContext(in.Alive()),
				kgo.ConsumerGroup("billing"), kgo.ConsumeTopics(topic),
			}
			if strings.HasPrefix(string(mode), "transacts") {
				return mode.transact(ctx, in, opts...)
			}
			return mode.run(ctx, opts...)
		},
		Input: func(ctx context.Context) error {
			cl, err := kgo.NewClient(kgo.SeedBrokers(c.Brokers()...), kgo.Dialer(c.Dial), kgo.ClientID("shop"), kgo.DefaultProduceTopic(topic))
			if err != nil {
				return err
			}
			defer cl.Close()
			var orders []*kgo.Record
			for i := range 150 {
				orders = append(orders, kgo.KeyStringRecord(fmt.Sprint("order-", i), "tea"))
			}
			return cl.ProduceSync(ctx, orders...).FirstErr()
		},
	}
}

func TestRunServiceFindsEachBugWithEachSeed(t *testing.T) {
	atLeastOnce, exactlyOnce := seedlogtest.ExpectAtLeastOnce(topic, "invoices"), seedlogtest.ExpectExactlyOnce(topic, "invoices")
	for mode, want := range map[copier]struct {
		expectation seedlogtest.Option
		instances   int
		finding     seedlogtest.FindingKind
	}{
		"commits last":               {atLeastOnce, 1, ""},
		"transacts":                  {exactlyOnce, 2, ""},
		"has acks=1":                 {atLeastOnce, 1, seedlogtest.LostRecords},
		"commits first":              {atLeastOnce, 1, seedlogtest.MissingKeys},
		"ignores errors":             {atLeastOnce, 1, seedlogtest.MissingKeys},
		"does not flush":             {atLeastOnce, 1, seedlogtest.MissingKeys},
		"transacts without a rewind": {exactlyOnce, 1, seedlogtest.MissingKeys},
		"has no transactions":        {exactlyOnce, 1, seedlogtest.RepeatedKeys},
	} {
		for seed := range *serviceSeeds {
			t.Run(fmt.Sprint(mode, "/", seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := start(t, three, seedlogtest.InMemory(), seedlogtest.Setting("num.partitions", "3"), want.expectation)
					c.createTopic("invoices", -1)
					err, report := c.RunService(mode.service(c, seed, want.instances)), c.Report()
					found := slices.ContainsFunc(report, func(f seedlogtest.Finding) bool { return f.Kind == want.finding })
					if passed := err == nil && len(report) == 0; !found && (want.finding != "" || !passed) {
						t.Errorf("%v and %v, want the finding %q", err, report, want.finding)
					}
				})
			})
		}
	}
}

func TestRunServiceKillsAtACommitThatComesLate(t *testing.T) {
	for mode, findings := range map[copier]int{"commits first every 30 s": 1, "commits last every 30 s": 0} {
		synctest.Test(t, func(t *testing.T) {
			c := start(t, seedlogtest.InMemory(), seedlogtest.ExpectAtLeastOnce(topic, "invoices"))
			c.createTopic("invoices", -1)
			service := mode.service(c, 1, 1)
			service.Faults = []seedlogtest.ServiceFault{seedlogtest.ServiceKills}
			if err, report := c.RunService(service), c.Report(); err != nil || len(report) != findings {
				t.Errorf("a service that %s: %v and %v, want %d findings", mode, err, report, findings)
			}
		})
	}
}

func TestRunServiceFailsAShutdownThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, seedlogtest.InMemory())
		c.createTopic("invoices", -1)
		service := copier("commits last").service(c, 1, 1)
		run := service.Run
		service.Faults = []seedlogtest.ServiceFault{seedlogtest.ServiceKills}
		service.Run = func(ctx context.Context, in *seedlogtest.Instance) error {
			err := run(ctx, in)
			if ctx.Err() != nil {
				<-in.Alive().Done()
			}
			return err
		}
		if err := c.RunService(service); err == nil || !strings.Contains(err.Error(), "had not ended 30s after") {
			t.Errorf("the result is %v", err)
		}
	})
}

func TestRunServiceFailsIfASlowStartMakesItSkipFaults(t *testing.T) {
	for wait, skips := range map[time.Duration]bool{time.Minute: true, 2 * time.Minute: false} {
		synctest.Test(t, func(t *testing.T) {
			c := start(t, seedlogtest.InMemory())
			c.createTopic("invoices", -1)
			service := copier("commits last").service(c, 1, 1)
			run, starts := service.Run, 0
			service.Wait = wait
			service.Run = func(ctx context.Context, in *seedlogtest.Instance) error {
				starts++
				if starts == 2 {
					time.Sleep(80 * time.Second)
				}
				return run(ctx, in)
			}
			if err := c.RunService(service); (err != nil) != skips || (skips && !strings.Contains(err.Error(), "faults were skipped")) {
				t.Errorf("with a wait of %v, the result is %v", wait, err)
			}
		})
	}
}

// The first start leaves a transaction open and fails. The second commits it after a slow start, as Flink does with that of its
// checkpoint. Or it waits to read past the transaction, as a service does that restores a changelog.
func TestRunServiceAbortsALeftTransactionOnlyIfItBlocksTheService(t *testing.T) {
	for commits, want := range map[bool]string{true: "left", false: "later"} {
		synctest.Test(t, func(t *testing.T) {
			c := start(t, seedlogtest.InMemory())
			c.createTopic("invoices", -1)
			c.createTopic("state", -1)
			service := copier("commits last").service(c, 1, 1)
			service.Faults = []seedlogtest.ServiceFault{seedlogtest.ServiceKills}
			run := service.Run

			var checkpoint *kmsg.EndTxnRequest
			var first string
			service.Run = func(ctx context.Context, in *seedlogtest.Instance) error {
				if first != "" {
					return run(ctx, in)
				}
				opts := []kgo.Opt{kgo.SeedBrokers(c.Brokers()...), kgo.Dialer(in.Dial), kgo.DefaultProduceTopic("state")}
				if checkpoint == nil {
					checkpoint = c.leaveTransaction(ctx, opts)
					return errors.New("crash")
				}

				time.Sleep(20 * time.Second)
				cl, err := kgo.NewClient(append(opts, kgo.ConsumeTopics("state"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
				c.must(err)
				defer cl.Close()
				if commits {
					_, err = checkpoint.RequestWith(ctx, cl)
					c.must(err)
				}
				c.must(cl.ProduceSync(ctx, kgo.StringRecord("later")).FirstErr())
				cl.PollRecords(ctx, 1).EachRecord(func(r *kgo.Record) { first = string(r.Value) })
				return run(ctx, in)
			}
			if err := c.RunService(service); err != nil || first != want {
				t.Errorf("the result is %v, and the first committed record %q, want %q", err, first, want)
			}
		})
	}
}

// leaveTransaction writes a record in a transaction, and returns the request that commits it.
func (c client) leaveTransaction(ctx context.Context, opts []kgo.Opt) *kmsg.EndTxnRequest {
	cl, err := kgo.NewClient(append(opts, kgo.TransactionalID("job"), kgo.TransactionTimeout(15*time.Minute))...)
	c.must(err)
	defer cl.Close()
	c.must(cl.BeginTransaction())
	r, err := cl.ProduceSync(ctx, kgo.StringRecord("left")).First()
	c.must(err)
	return &kmsg.EndTxnRequest{TransactionalID: "job", ProducerID: r.ProducerID, ProducerEpoch: r.ProducerEpoch, Commit: true}
}
