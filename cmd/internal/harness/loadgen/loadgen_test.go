package loadgen

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/seedlogtest"
)

// onProduce is a hook that runs after the client has written a Produce request.
type onProduce func()

func (f onProduce) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.Produce.Int16() {
		f()
	}
}

func TestProduceEndsWithItsContextAfterTheLeaderHasDied(t *testing.T) {
	c := seedlogtest.Start(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cl, err := kgo.NewClient(kgo.WithContext(ctx), kgo.SeedBrokers(c.Brokers()...), kgo.AllowAutoTopicCreation(), kgo.AlwaysRetryEOF(),
		kgo.WithHooks(onProduce(func() {
			c.Node(1).Kill()
			time.AfterFunc(500*time.Millisecond, cancel) // by then, the record waits for a new leader
		})))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	t.Log(Produce(ctx, cl, &kgo.Record{Topic: "t"})) // any result will do, because the node may have responded first
}
