//go:build synctests

package clients_test

import (
	"context"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/IBM/sarama"
	"github.com/rcrowley/go-metrics"

	"seedlog/cmd/seedlogtest"
)

// Disable Sarama's metrics. They start a goroutine that never ends, which synctest does not allow.
func init() { metrics.UseNilMetrics = true }

type saramaDialer struct{ cluster *seedlogtest.Cluster }

func (d saramaDialer) Dial(network, address string) (net.Conn, error) {
	return d.cluster.Dial(context.Background(), network, address)
}

func saramaConfig(cluster *seedlogtest.Cluster) *sarama.Config {
	config := sarama.NewConfig()
	config.Net.Proxy.Enable, config.Net.Proxy.Dialer = true, saramaDialer{cluster}
	config.Metadata.Retry.Max, config.Producer.Retry.Max = 100, 100
	config.Producer.Return.Successes, config.Producer.RequiredAcks = true, sarama.WaitForAll
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	return config
}

func saramaProduce(t *testing.T, cluster *seedlogtest.Cluster, values ...string) {
	producer, err := sarama.NewSyncProducer(cluster.Brokers(), saramaConfig(cluster))
	must(t, err)
	defer producer.Close()
	for _, value := range values {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: "orders", Value: sarama.StringEncoder(value)})
		must(t, err)
	}
}

type saramaHandler func(*sarama.ConsumerMessage)

func (saramaHandler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (handle saramaHandler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		session.MarkMessage(message, "")
		handle(message)
	}
	return nil
}

func TestSarama(t *testing.T) {
	worksThroughDial(func(t *testing.T, cluster *seedlogtest.Cluster, values []string, between func()) (read []string) {
		saramaProduce(t, cluster, values...)
		between()
		group, err := sarama.NewConsumerGroup(cluster.Brokers(), "shipping", saramaConfig(cluster))
		must(t, err)
		defer group.Close()
		ctx, done := context.WithTimeout(t.Context(), 2*time.Minute)
		defer done()
		for ctx.Err() == nil {
			must(t, group.Consume(ctx, []string{"orders"}, saramaHandler(func(message *sarama.ConsumerMessage) {
				read = append(read, string(message.Value))
				if len(read) == len(values) {
					done()
				}
			})))
		}
		return read
	})(t)
}

func TestSaramaRetryIsReported(t *testing.T) {
	reportsRetry(t, "sarama", "Producer.Idempotent = true", saramaProduce)
}

// Sarama holds a mutex while it waits for a response, which stops virtual time.
func TestSaramaInVirtualTimeFailsInsteadOfHanging(t *testing.T) {
	if os.Getenv("HANG") != "" {
		synctest.Test(t, func(t *testing.T) {
			config := saramaConfig(seedlogtest.Start(t, seedlogtest.InMemory()))
			broker := sarama.NewBroker("node-1:9092")
			must(t, broker.Open(config))
			broker.Connected()
		})
		return
	}
	t.Parallel()
	test := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=5m")
	test.Env = append(os.Environ(), "HANG=1")
	if out, _ := test.CombinedOutput(); !strings.Contains(string(out), "panic: seedlogtest: virtual time cannot advance") {
		t.Errorf("the test printed:\n%.2000s", out)
	}
}
