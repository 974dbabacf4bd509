package container

import (
	"context"
	"log/slog"

	"github.com/spf13/cobra"

	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/cmd/seedlog/internal/devchaos"
	"seedlog/node/config"
)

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
	case cfg.HTTPAddress != "" || t.flags.HTTP != "":
		return nil, nil, cli.Usagef("http.address does not work with %s", devchaos.SeedVariable)
	}
	cfg, err = t.flags.Settings.Load(log) // this time with the warnings
	return cfg, log, err
}
