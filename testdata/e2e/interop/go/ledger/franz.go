package main

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

type franz struct {
	*kgo.Client
	topic     string
	recreated atomic.Bool
}

func openFranz(o options) (producer, error) {
	opts := []kgo.Opt{kgo.SeedBrokers(o.brokers...), kgo.DefaultProduceTopic(o.topic), kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(512)}
	if o.transactionalID != "" {
		opts = append(opts, kgo.TransactionalID(o.transactionalID))
	}
	if !o.idempotent {
		opts = append(opts, kgo.DisableIdempotentWrite())
	}
	cl, err := kgo.NewClient(opts...)
	return &franz{Client: cl, topic: o.topic}, err
}

func (p *franz) send(records []record) error {
	if p.recreated.Swap(false) {
		p.PurgeTopicsFromClient(p.topic) // as franz-go documents
	}
	for _, r := range records {
		p.Produce(context.Background(), &kgo.Record{Key: r.key, Value: r.value}, func(r *kgo.Record, err error) {
			if errors.Is(err, kerr.UnknownTopicID) {
				p.recreated.Store(true)
			}
			report(r.Value, r.Partition, r.Offset, err)
		})
	}
	return nil
}

func (p *franz) transact(verb string) error {
	if verb == "begin" {
		return p.BeginTransaction()
	}
	return p.EndTransaction(context.Background(), verb == "commit")
}
