package main

import (
	"context"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

type franz struct{ *kgo.Client }

var franzLogger = kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, func() string { return time.Now().Format("15:04:05.000 ") }))

func openFranz(brokers []string, topic, transactionalID string) (producer, error) {
	opts := []kgo.Opt{kgo.SeedBrokers(brokers...), kgo.DefaultProduceTopic(topic), franzLogger}
	if transactionalID != "" {
		opts = append(opts, kgo.TransactionalID(transactionalID))
	}
	cl, err := kgo.NewClient(opts...)
	return franz{cl}, err
}

func (p franz) send(value []byte) error {
	return p.ProduceSync(context.Background(), kgo.KeySliceRecord(value, value)).FirstErr()
}

func (p franz) transact(verb string) error {
	if verb == "begin" {
		return p.BeginTransaction()
	}
	return p.EndTransaction(context.Background(), verb == "commit")
}

func joinFranz(brokers []string, topic string, m member) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), franzLogger)
	if err != nil {
		return err
	}

	for {
		fetches := cl.PollFetches(context.Background())
		fetches.EachError(func(_ string, _ int32, err error) { m.fail(err) })
		fetches.EachRecord(func(r *kgo.Record) { m.read(r.Value) })
	}
}
