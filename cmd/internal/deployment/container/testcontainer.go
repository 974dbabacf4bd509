package container

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"

	"github.com/spf13/cobra"

	"seedlog/cmd/internal/cli"
	"seedlog/cmd/internal/registry"
	"seedlog/cmd/internal/testkit/devchaos"
	"seedlog/node/config"
)

// readyLine has each text for which one of the Kafka modules of Testcontainers waits.
const readyLine = "Seedlog is ready: [KafkaServer id=%d] started, Kafka Server started, Transitioning from RECOVERY to RUNNING\n"

// testContainer is the node of the test image.
type testContainer struct {
	container
	scram    []string
	registry registry.Embedded
}

// TestContainerCommand returns `seedlog testcontainer`.
func TestContainerCommand() *cobra.Command {
	var t testContainer
	c := &cobra.Command{
		Use:   "testcontainer",
		Short: "Run the node of the test image, for Testcontainers",
		Long: `Run the node of the test image, for Testcontainers.

It takes the variables of "seedlog container". Once the node serves and its declared topics exist,
it prints the line that the Kafka modules of Testcontainers wait for.

With a seed in ` + devchaos.SeedVariable + `, the node loses responses, forces rebalances and throttles clients.
` + devchaos.FaultsVariable + ` and ` + devchaos.IntervalVariable + ` are as the flags of "seedlog dev --chaos".`,
		Example: "  SEEDLOG_CHAOS=7 KAFKA_LOG_DIRS=/tmp/seedlog KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:9092 seedlog testcontainer",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return t.run(c) },
	}
	t.register(c)
	c.Flags().StringArrayVar(&t.scram, "add-scram", nil, "an initial user, as for storage format; may be repeated")
	c.Flags().StringVar(&t.registry.Address, "registry", os.Getenv("SEEDLOG_REGISTRY"),
		"host:port of a schema registry without logins, such as 0.0.0.0:8081 (SEEDLOG_REGISTRY)")
	c.AddCommand(devchaos.ReportCommand(requestReport))
	return c
}

func (t *testContainer) run(c *cobra.Command) error {
	if err := devchaos.CheckVariables(); err != nil {
		return err
	}
	socket, err := claimReadySocket()
	if err != nil {
		return err
	}
	defer socket.close()
	defer t.registry.Stop()
	if os.Getenv(devchaos.SeedVariable) != "" {
		return t.runWithFaults(c, socket)
	}
	cfg, _, err := t.prepare(c.OutOrStdout())
	if err != nil {
		return err
	}
	t.declarations.ready = func() error { return announceContainer(c.OutOrStdout(), socket, cfg.NodeID, refuseReport) }
	return t.serve()
}

// prepare is prepareContainer with the defaults for tests, and also arranges for the registry to start once the node serves.
func (t *testContainer) prepare(out io.Writer) (*config.Config, *slog.Logger, error) {
	cfg, log, err := t.prepareContainer(out, t.scram, t.adapt)
	if err != nil || t.registry.Address == "" {
		return cfg, log, err
	}
	if err := t.declarations.client.chooseListener(cfg); err != nil {
		return nil, nil, fmt.Errorf("the schema registry cannot connect: %w", err)
	}
	t.declarations.serving = t.startRegistry
	return cfg, log, nil
}

func (t *testContainer) startRegistry(dial dialFunc, log *slog.Logger) error {
	listener, err := net.Listen("tcp", t.registry.Address)
	if err != nil {
		return fmt.Errorf("SEEDLOG_REGISTRY must be a free host:port, such as 0.0.0.0:8081: %w", err)
	}
	client, err := t.declarations.client.open(dial)
	if err != nil {
		listener.Close()
		return err
	}
	t.registry.Start(listener, client, log)
	t.declarations.registryURL = t.registry.URL
	return nil
}

// announceContainer tells health checks and Testcontainers that the node is ready.
func announceContainer(out io.Writer, socket *readySocket, nodeID int32, report devchaos.Reporter) error {
	if err := socket.open(report); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, readyLine, nodeID)
	return err
}

func refuseReport(context.Context, devchaos.ReportRequest) devchaos.ReportResponse {
	return devchaos.ReportResponse{Error: "there is no report, because the container runs without " + devchaos.SeedVariable}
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
	case cfg.HTTPAddress != "" || t.flags.HTTP != "":
		return nil, nil, cli.Usagef("http.address does not work with %s", devchaos.SeedVariable)
	}
	cfg, err = t.flags.Settings.Load(log) // this time with the warnings
	return cfg, log, err
}
