package seedlogtest_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/goleak"

	"seedlog/cmd/seedlogtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestRecordsSurviveRestarts(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			c := seedlogtest.Start(t, seedlogtest.Nodes(nodes))
			client, err := kgo.NewClient(kgo.SeedBrokers(c.Brokers()...), kgo.AllowAutoTopicCreation(),
				kgo.DefaultProduceTopic("orders"), kgo.MetadataMinAge(50*time.Millisecond))
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			want := []string{"before a node restarts", "before the cluster restarts"}
			for i, restart := range []func(){c.Node(1).Restart, c.Restart} {
				if err := client.ProduceSync(ctx, kgo.StringRecord(want[i])).FirstErr(); err != nil {
					t.Fatal(err)
				}
				restart()
			}
			client.AddConsumeTopics("orders")
			var got []string
			for len(got) < len(want) && ctx.Err() == nil {
				client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
			}
			if !slices.Equal(got, want) {
				t.Errorf("read %q, want %q", got, want)
			}
		})
	}
}

func TestStoppedNodeRefusesConnections(t *testing.T) {
	n := seedlogtest.Start(t).Node(1)
	n.Stop()
	if conn, err := net.Dial("tcp", n.Addr()); err == nil {
		conn.Close()
		t.Error("the port is still open")
	}
}
