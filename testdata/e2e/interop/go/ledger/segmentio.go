package main

import (
	"context"
	"errors"
	"time"

	"github.com/segmentio/kafka-go"
)

type segmentio struct{ *kafka.Writer }

func openSegmentio(o options) (producer, error) {
	return segmentio{&kafka.Writer{
		Addr: kafka.TCP(o.brokers...), Topic: o.topic, Balancer: &kafka.Murmur2Balancer{}, RequiredAcks: kafka.RequireAll,
		Async: true, BatchSize: 4, BatchTimeout: time.Millisecond, MaxAttempts: retries,
		Completion: func(messages []kafka.Message, err error) {
			for _, m := range messages {
				report(m.Value, int32(m.Partition), m.Offset, err)
			}
		},
	}}, nil
}

func (p segmentio) send(records []record) error {
	var messages []kafka.Message
	for _, r := range records {
		messages = append(messages, kafka.Message{Key: r.key, Value: r.value})
	}
	return p.WriteMessages(context.Background(), messages...)
}

func (segmentio) transact(string) error { return errors.ErrUnsupported }
