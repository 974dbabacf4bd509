package seedlogtest_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlogtest"
)

func TestApplyCreatesTopicsBeforeStartReturns(t *testing.T) {
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(file, []byte("topics: [{name: orders, partitions: 5, replicas: 3}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := seedlogtest.Start(t, seedlogtest.Nodes(3), seedlogtest.InMemory(), seedlogtest.Apply(file))
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Brokers()[2]), kgo.Dialer(c.Dial))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	topics, err := kadm.NewClient(cl).ListTopics(t.Context())
	if got := topics["orders"].Partitions; err != nil || len(got) != 5 || len(got[0].Replicas) != 3 {
		t.Errorf("got %v and %v", got, err)
	}
}
