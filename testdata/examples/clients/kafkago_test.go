//go:build synctests

package clients_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"

	"seedlog/cmd/seedlogtest"
)

func kafkaGoProduce(t *testing.T, cluster *seedlogtest.Cluster, values ...string) {
	transport := &kafka.Transport{Dial: cluster.Dial, ClientID: "checkout"}
	defer transport.CloseIdleConnections()
	writer := &kafka.Writer{
		Addr: kafka.TCP(cluster.Brokers()...), Transport: transport,
		Topic: "orders", AllowAutoTopicCreation: true, RequiredAcks: kafka.RequireAll, BatchSize: 1,
	}
	defer writer.Close()
	for _, value := range values {
		err := writer.WriteMessages(t.Context(), kafka.Message{Value: []byte(value)})
		for errors.Is(err, kafka.UnknownTopicOrPartition) { // until the new topic appears in the writer's metadata cache
			time.Sleep(100 * time.Millisecond)
			err = writer.WriteMessages(t.Context(), kafka.Message{Value: []byte(value)})
		}
		must(t, err)
	}
}

func TestKafkaGo(t *testing.T) {
	inBothTimes(t, worksThroughDial(func(t *testing.T, cluster *seedlogtest.Cluster, values []string, between func()) (read []string) {
		kafkaGoProduce(t, cluster, values...)
		between()
		reader := kafka.NewReader(kafka.ReaderConfig{
			Brokers: cluster.Brokers(), Dialer: &kafka.Dialer{DialFunc: cluster.Dial},
			GroupID: "shipping", Topic: "orders", MaxWait: 500 * time.Millisecond,
		})
		defer reader.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		for range values {
			message, err := reader.ReadMessage(ctx)
			must(t, err)
			read = append(read, string(message.Value))
		}
		return read
	}))
}

func TestKafkaGoRetryIsReported(t *testing.T) {
	reportsRetry(t, "checkout", "Writer cannot retry without copies", kafkaGoProduce)
}
