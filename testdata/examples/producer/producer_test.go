//go:build synctests

// Package producer_test shows how a test finds the bug in a producer that retries without idempotence.
package producer_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlogtest"

	"seedlog-examples/expect"
)

// pay sends one payment a second for a minute.
func pay(t *testing.T, cluster *seedlogtest.Cluster, opts ...kgo.Opt) {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(cluster.Brokers()...), kgo.Dialer(cluster.Dial),
		kgo.ClientID("checkout"), kgo.DefaultProduceTopic("payments"), kgo.AllowAutoTopicCreation())...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for i := range 60 {
		if err := client.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint("payment ", i))).FirstErr(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
	}
}

func TestPayments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := seedlogtest.Start(t, seedlogtest.Nodes(3), seedlogtest.InMemory(), seedlogtest.Chaos(7))
		pay(t, cluster) // fails with kgo.DisableIdempotentWrite()
		for _, finding := range cluster.Report() {
			t.Error(finding)
		}
	})
}

func TestRetryWithoutIdempotence(t *testing.T) {
	expect.BugOnlyUnderChaos(t, func(t *testing.T, cluster *seedlogtest.Cluster, buggy bool) error {
		if buggy {
			pay(t, cluster, kgo.DisableIdempotentWrite())
		} else {
			pay(t, cluster)
		}
		stored, report := expect.Records(t, cluster, "payments"), cluster.Report()
		if stored == 60 {
			return nil
		}
		if want := fmt.Sprintf("stored %d record", stored-60); !expect.OneFinding(report, seedlogtest.DuplicateRecords, "checkout", want) {
			t.Errorf("the report is %v, want a finding that says %q", report, want)
		}
		return fmt.Errorf("60 payments were stored as %d records: %v", stored, report)
	})
}
