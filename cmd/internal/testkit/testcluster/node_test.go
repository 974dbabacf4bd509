package testcluster_test

import (
	"log/slog"
	"testing"

	"seedlog/cmd/internal/testkit/testbed"
)

func TestTheEndOfAKilledNodeIsNoFailure(t *testing.T) {
	bed, err := testbed.New(testbed.Config{Nodes: 1, Log: slog.New(slog.DiscardHandler), NewDir: t.TempDir})
	if err != nil {
		t.Fatal(err)
	}
	defer bed.Close()
	cluster := bed.Cluster()
	if err := cluster.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	node := cluster.Nodes()[0]
	node.KillWithoutStop()
	if signals, err := len(cluster.Failed()), node.Failure(); signals > 0 || err != nil {
		t.Errorf("the cluster signals %d failures, and the node's failure is %v", signals, err)
	}
}
