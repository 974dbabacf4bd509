package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/IBM/sarama"
)

func init() { sarama.Logger = log.New(os.Stderr, "", log.Lmicroseconds) }

type saramaProducer struct {
	sarama.SyncProducer
	topic string
}

func openSarama(brokers []string, topic, transactionalID string) (producer, error) {
	c := sarama.NewConfig()
	c.Producer.Return.Successes = true
	if transactionalID != "" {
		// Sarama refuses a transactional ID without the other three settings.
		c.Producer.Transaction.ID = transactionalID
		c.Producer.Idempotent = true
		c.Producer.RequiredAcks = sarama.WaitForAll
		c.Net.MaxOpenRequests = 1
	}
	p, err := sarama.NewSyncProducer(brokers, c)
	return saramaProducer{p, topic}, err
}

func (p saramaProducer) send(value []byte) error {
	_, _, err := p.SendMessage(&sarama.ProducerMessage{Topic: p.topic, Key: sarama.ByteEncoder(value), Value: sarama.ByteEncoder(value)})
	return err
}

func (p saramaProducer) transact(verb string) error {
	return map[string]func() error{"begin": p.BeginTxn, "commit": p.CommitTxn, "abort": p.AbortTxn}[verb]()
}

func joinSarama(brokers []string, topic string, m member) error {
	c := sarama.NewConfig()
	c.Consumer.Offsets.Initial = sarama.OffsetOldest
	group, err := sarama.NewConsumerGroup(brokers, topic, c)
	if err != nil {
		return err
	}

	for { // Consume returns at each rebalance
		if err := group.Consume(context.Background(), []string{topic}, saramaHandler{m}); err != nil {
			m.fail(err)
			time.Sleep(time.Second)
		}
	}
}

type saramaHandler struct{ member }

func (saramaHandler) Setup(sarama.ConsumerGroupSession) error { return nil }

func (saramaHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (h saramaHandler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		h.read(message.Value)
		session.MarkMessage(message, "")
	}
	return nil
}
