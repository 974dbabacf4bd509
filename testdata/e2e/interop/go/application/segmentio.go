package main

import (
	"context"
	"errors"
	"log"
	"time"

	"github.com/segmentio/kafka-go"
)

type segmentio struct{ *kafka.Writer }

// openSegmentio gives each writer its own transport, as it would have in a process of its own.
func openSegmentio(brokers []string, topic, _ string) (producer, error) {
	return segmentio{&kafka.Writer{Addr: kafka.TCP(brokers...), Topic: topic, Transport: &kafka.Transport{}, ErrorLogger: log.Default()}}, nil
}

func (p segmentio) send(value []byte) error {
	return p.WriteMessages(context.Background(), kafka.Message{Key: value, Value: value})
}

func (segmentio) transact(string) error { return errors.ErrUnsupported }

func joinSegmentio(brokers []string, topic string, m member) error {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, Topic: topic, GroupID: topic, ErrorLogger: log.Default()})
	for {
		// ReadMessage commits first, and withholds the record if that fails. These two calls process the record first.
		message, err := reader.FetchMessage(context.Background())
		if err == nil {
			m.read(message.Value)
			err = reader.CommitMessages(context.Background(), message)
		}
		if err != nil {
			m.fail(err)
			time.Sleep(100 * time.Millisecond)
		}
	}
}
