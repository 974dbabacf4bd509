package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

type franz struct{ *kgo.Client }

func openFranz(o options) (producer, error) {
	opts := []kgo.Opt{kgo.SeedBrokers(o.brokers...), kgo.DefaultProduceTopic(o.topic), kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(512)}
	if o.transactionalID != "" {
		opts = append(opts, kgo.TransactionalID(o.transactionalID))
	}
	cl, err := kgo.NewClient(opts...)
	return franz{cl}, err
}

func (p franz) send(records []record) error {
	for _, r := range records {
		p.Produce(context.Background(), &kgo.Record{Key: r.key, Value: r.value}, func(r *kgo.Record, err error) {
			report(r.Value, r.Partition, r.Offset, err)
		})
	}
	return nil
}

func (p franz) transact(verb string) error {
	if verb == "begin" {
		return p.BeginTransaction()
	}
	return p.EndTransaction(context.Background(), verb == "commit")
}
