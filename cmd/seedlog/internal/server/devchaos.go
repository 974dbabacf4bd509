package server

// This is the only file of the seedlog command that may import the packages that inject faults.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/spf13/cobra"

	"seedlog/cmd/internal/adapter/livenode"
	"seedlog/cmd/internal/harness/child"
	"seedlog/cmd/internal/testkit/chaos"
	"seedlog/cmd/internal/testkit/testcluster"
	"seedlog/cmd/seedlog/internal/cli"
)

// reportTimeout is how long printReport waits for partitions to get a leader.
const reportTimeout = 10 * time.Second

type chaosFlags struct {
	on     bool
	kinds  []string
	config chaos.Config
}

func (f *chaosFlags) register(c *cobra.Command) {
	c.Flags().BoolVar(&f.on, "chaos", false, "inject faults, and report the mistakes of clients at the end")
	c.Flags().IntVar(&f.config.Seed, "seed", 0, "seed of the faults of --chaos (default: a random one)")
	c.Flags().StringSliceVar(&f.kinds, "chaos-faults", nil, fmt.Sprintf("comma-separated kinds of faults, from %v (default: all)", chaos.Kinds()))
	c.Flags().DurationVar(&f.config.Interval, "chaos-interval", chaos.DefaultInterval, "mean pause between two faults")
}

// check validates the flags and completes the config.
func (f *chaosFlags) check(c *cobra.Command, nodes int) error {
	for _, name := range []string{"seed", "chaos-faults", "chaos-interval"} {
		if !f.on && c.Flags().Changed(name) {
			return cli.Usagef("--%s needs --chaos", name)
		}
	}
	for _, name := range []string{"restart", "http"} {
		if f.on && c.Flags().Changed(name) {
			return cli.Usagef("--%s does not work with --chaos", name)
		}
	}
	if c.Flags().Changed("chaos-faults") && len(f.kinds) == 0 {
		return cli.Usagef("--chaos-faults is empty; the kinds are %v", chaos.Kinds())
	}
	if !c.Flags().Changed("seed") {
		f.config.Seed = rand.IntN(1_000_000)
	}
	for _, k := range f.kinds {
		f.config.Kinds = append(f.config.Kinds, chaos.Kind(k))
	}
	if err := f.config.Check(nodes); err != nil {
		return cli.Usagef("--chaos: %v", err)
	}
	return nil
}

// runChaos runs the nodes in this process until ctx ends or one of them fails.
func (f *DevFlags) runChaos(ctx context.Context, c *cobra.Command, nodes []*devNode) error {
	var spec testcluster.Spec
	stderr := &syncPrinter{w: c.ErrOrStderr()}
	for _, n := range nodes {
		file, err := child.OpenLog(n.log())
		if err != nil {
			return err
		}
		defer file.Close()
		log := livenode.NewLogger(slog.NewTextHandler(file, nil))
		cfg, err := (&NodeFlags{file: n.File}).Load(log)
		if err != nil {
			return err
		}
		if cfg.HTTPAddress != "" {
			return cli.Usagef("http.address does not work with --chaos")
		}
		spec.Nodes = append(spec.Nodes, testcluster.NodeSpec{Config: cfg, Log: log})
		stderr.printf("node %d: %s, log in %s\n", n.id, n.Broker, n.log())
	}
	cluster := testcluster.New(spec)
	if err := chaos.Check(cluster, f.chaos.config); err != nil {
		return cli.Usagef("--chaos: %v", err)
	}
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
		err = f.announce(ctx, c, stderr, nodes)
	}
	if err == nil {
		err = f.chaos.injectAndReport(ctx, c, cluster)
	} else if errors.Is(err, context.Canceled) {
		err = nil // ctx was cancelled by a signal, which is no error, or by a node failure, which cluster.Stop returns below
	}
	return errors.Join(cluster.Stop(), err)
}

func (f *chaosFlags) injectAndReport(ctx context.Context, c *cobra.Command, cluster *testcluster.Cluster) error {
	runner := chaos.Start(cluster, f.config, c.ErrOrStderr())
	select {
	case <-ctx.Done():
	case <-runner.Done():
	}
	ended := time.Now()
	err := runner.Stop()
	return errors.Join(err, printReport(c.OutOrStdout(), cluster, ended))
}

// printReport prints what the audit of client traffic found during a --chaos run (see package audit). It
// returns an error if there are any findings.
func printReport(out io.Writer, cluster *testcluster.Cluster, ended time.Time) error {
	cluster.AwaitTransactions(ended)
	ctx, cancel := context.WithTimeout(context.Background(), reportTimeout)
	defer cancel()
	findings, unchecked := cluster.Report(ctx, ended)
	for _, what := range unchecked {
		fmt.Fprintf(out, "report: not checked: %s\n", what)
	}
	for _, finding := range findings {
		fmt.Fprintf(out, "report: %v\n", finding)
	}
	if len(findings) > 0 {
		return errors.New("the report has findings")
	}
	_, err := fmt.Fprintln(out, "report: no findings")
	return err
}
