package server

// This file gives package devchaos the nodes of `seedlog dev` and of the test image.

import (
	"context"
	"log/slog"
	"os"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/harness/localnode"
	"seedlog/cmd/internal/testkit/timeline"
	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/cmd/seedlog/internal/devchaos"
	"seedlog/cmd/seedlog/internal/ui"
	"seedlog/node/config"
)

// chaosSite implements devchaos.Site. It has its own copy of the flags, which also hold a cluster's registry.
type chaosSite struct {
	flags DevFlags
	nodes localnode.Cluster
}

func (f *DevFlags) chaosHost() devchaos.Host {
	return devchaos.Host{Nodes: f.Nodes, Port: f.Port, Dir: f.Dir, Prepare: func(dir string, port int, settings []string) (devchaos.Site, error) {
		self, err := os.Executable()
		if err != nil {
			return nil, err
		}
		own := *f
		own.Dir, own.Port, own.http, own.set = dir, port, "", slices.Concat(settings, f.set)
		nodes, err := own.Prepare(self)
		return &chaosSite{own, nodes}, err
	}}
}

func (s *chaosSite) Nodes() localnode.Cluster { return s.nodes }

func (s *chaosSite) Load(n *localnode.Node, log *slog.Logger) (*config.Config, error) {
	return (&NodeFlags{file: n.File()}).Load(log)
}

func (s *chaosSite) Serve(ctx context.Context, c *cobra.Command, dial devchaos.Dial, events *timeline.Timeline) (string, func(), error) {
	f, stderr := &s.flags, &syncPrinter{w: c.ErrOrStderr()}
	if err := f.announce(ctx, c, stderr, s.nodes, kgo.Dialer(dial)); err != nil {
		f.ownRegistry.stop()
		return "", nil, err
	}
	if events == nil {
		f.ui = ""
	}
	stopConsole := f.startConsole(c, stderr, s.nodes, ui.Config{Timeline: events, Dial: dial})
	return f.ownRegistry.url, func() {
		stopConsole()
		f.ownRegistry.stop()
	}, nil
}

func (t *testContainer) runWithFaults(c *cobra.Command, socket *readySocket) error {
	return devchaos.Container{
		Prepare: func() (*config.Config, *slog.Logger, error) { return t.prepareForFaults(c) },
		Apply: func(ctx context.Context, log *slog.Logger, dial devchaos.Dial) error {
			return t.declarations.apply(ctx, log, dial)
		},
		Announce: func(id int32, report devchaos.Reporter) error {
			return announceContainer(c.OutOrStdout(), socket, id, report)
		},
	}.Run(c)
}

func (t *testContainer) prepareForFaults(c *cobra.Command) (*config.Config, *slog.Logger, error) {
	cfg, log, err := t.prepare(c.OutOrStdout())
	switch {
	case err != nil:
		return nil, nil, err
	case cfg.NodeID != 1 || !cfg.IsBroker || !cfg.IsController || len(cfg.Voters) > 1 || len(cfg.BootstrapServers) > 1:
		return nil, nil, cli.Usagef("%s needs a cluster of one node, with node.id 1; `seedlog dev --chaos` runs several", devchaos.SeedVariable)
	case cfg.HTTPAddress != "" || t.http != "":
		return nil, nil, cli.Usagef("http.address does not work with %s", devchaos.SeedVariable)
	}
	cfg, err = t.Load(log) // this time with the warnings
	return cfg, log, err
}
