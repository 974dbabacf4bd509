package main

import (
	"log"
	"net"

	"github.com/IBM/sarama"
)

type saramaProducer struct {
	sarama.AsyncProducer
	topic string
}

func openSarama(o options) (producer, error) {
	sarama.Logger = log.Default()
	c := sarama.NewConfig()
	c.Version = sarama.MaxVersion
	c.Net.MaxOpenRequests = 1 // idempotence requires it
	c.Net.Proxy.Enable = true
	c.Net.Proxy.Dialer = &tapDialer{net.Dialer{Timeout: c.Net.DialTimeout}}
	c.Metadata.Retry.Max = retries
	c.Producer.Idempotent = o.idempotent
	c.Producer.RequiredAcks = sarama.WaitForAll
	c.Producer.Retry.Max = retries
	c.Producer.Return.Successes = true
	c.Producer.Transaction.ID = o.transactionalID
	c.Producer.Transaction.Retry.Max = retries
	p, err := sarama.NewAsyncProducer(o.brokers, c)
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			select {
			case m := <-p.Successes():
				report(m.Value.(sarama.ByteEncoder), m.Partition, m.Offset, nil)
			case e := <-p.Errors():
				report(e.Msg.Value.(sarama.ByteEncoder), -1, -1, e.Err)
			}
		}
	}()
	return saramaProducer{p, o.topic}, nil
}

func (p saramaProducer) send(records []record) error {
	for _, r := range records {
		m := &sarama.ProducerMessage{Topic: p.topic, Value: sarama.ByteEncoder(r.value)}
		if r.key != nil {
			m.Key = sarama.ByteEncoder(r.key)
		}
		p.Input() <- m
	}
	return nil
}

func (p saramaProducer) transact(verb string) error {
	return map[string]func() error{"begin": p.BeginTxn, "commit": p.CommitTxn, "abort": p.AbortTxn}[verb]()
}
