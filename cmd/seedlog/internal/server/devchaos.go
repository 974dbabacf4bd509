package server

// In the seedlog command, only the files devchaos*.go may import the packages that inject faults.

import (
	"context"
	"errors"
	"log/slog"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/adapter/livenode"
	"seedlog/cmd/internal/adapter/stores"
	"seedlog/cmd/internal/harness/child"
	"seedlog/cmd/internal/harness/localnode"
	"seedlog/cmd/internal/testkit/chaos"
	"seedlog/cmd/internal/testkit/testcluster"
	"seedlog/cmd/internal/testkit/timeline"
	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/cmd/seedlog/internal/ui"
)

// runChaos runs a cluster under chaos until ctx ends or a node fails.
func (f *DevFlags) runChaos(ctx context.Context, c *cobra.Command, nodes localnode.Cluster) error {
	f.chaos.config.Timeline = new(timeline.Timeline)
	stderr := &syncPrinter{w: c.ErrOrStderr()}
	for _, n := range nodes {
		stderr.printf("node %d: %s, log in %s\n", n.ID, n.Broker, n.Log())
	}
	return f.withChaosCluster(ctx, nodes, func(ctx context.Context, cluster *testcluster.Cluster) error {
		if err := f.announce(ctx, c, stderr, nodes, kgo.Dialer(cluster.DialUnobserved)); err != nil {
			return err
		}
		defer f.startConsole(c, stderr, nodes, ui.Config{Timeline: f.chaos.config.Timeline, Dial: cluster.DialUnobserved})()
		return reportAtEnd(ctx, c.OutOrStdout(), cluster, chaos.Start(cluster, f.chaos.config, c.ErrOrStderr()), f.chaos.expectations)
	})
}

// withChaosCluster runs the nodes in this process, with useCluster.
func (f *DevFlags) withChaosCluster(ctx context.Context, nodes localnode.Cluster, use func(context.Context, *testcluster.Cluster) error) error {
	spec := testcluster.Spec{PlacementSeed: new(f.chaos.config.Seed), OpenStore: stores.OpenForNode}
	for _, n := range nodes {
		file, err := child.OpenLog(n.Log())
		if err != nil {
			return err
		}
		defer file.Close()
		log := livenode.NewLogger(slog.NewTextHandler(file, nil))
		cfg, err := (&NodeFlags{file: n.File()}).Load(log)
		if err != nil {
			return err
		}
		if cfg.HTTPAddress != "" {
			return cli.Usagef("http.address does not work with --chaos")
		}
		spec.Nodes = append(spec.Nodes, testcluster.NodeSpec{Config: cfg, Log: log})
	}
	cluster := testcluster.New(spec)
	if err := chaos.Check(cluster, f.chaos.config); err != nil {
		return cli.Usagef("--chaos: %v", err)
	}
	return useCluster(ctx, cluster, use)
}

// useCluster starts the nodes, calls use(), and stops the nodes. The context that use() gets also ends when a node fails.
func useCluster(ctx context.Context, cluster *testcluster.Cluster, use func(context.Context, *testcluster.Cluster) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-cluster.Failed():
			cancel()
		case <-ctx.Done():
		}
	}()
	err := cluster.Start(ctx)
	if err == nil {
		err = use(ctx, cluster)
	}
	if errors.Is(err, context.Canceled) {
		err = nil // ctx was cancelled by a signal, which is no error, or by a node failure, which cluster.Stop returns below
	}
	return errors.Join(cluster.Stop(), err)
}
