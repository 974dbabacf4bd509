package kubernetes

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"seedlog/cmd/internal/cli"
	"seedlog/cmd/internal/server/datadir"
	"seedlog/cmd/internal/server/nodeflags"
)

type prepareFlags struct {
	nodeflags.Flags
	pod, podsFile, identity            string
	outputDir, secret, node, rackLabel string
	hold                               bool
}

func prepareCommand() *cobra.Command {
	var f prepareFlags
	c := &cobra.Command{
		Use:   "prepare",
		Short: "Format a pod's volume without ever forming a second cluster",
		Long: `Format a pod's volume without ever forming a second cluster.

The first pod in --pods-file creates the cluster, but only if the ConfigMap --identity has no cluster ID and
all other pods have reported an empty volume. Every other empty volume is formatted to join that cluster.`,
		Example: "  seedlog kubernetes prepare --config seedlog-0.properties --pod seedlog-0 --pods-file pods --identity seedlog-identity",
		Args:    cobra.NoArgs,
		RunE:    inPod(f.run),
	}
	f.Register(c)
	fs := c.Flags()
	fs.StringVar(&f.pod, "pod", "", "this pod's name")
	fs.StringVar(&f.podsFile, "pods-file", "", "file with the names of all pods, beginning with a controller")
	fs.StringVar(&f.identity, "identity", "", "the ConfigMap that records the cluster ID")
	fs.StringVar(&f.outputDir, "output-dir", "/run/seedlog", "directory for the files that the settings refer to")
	fs.StringVar(&f.secret, "password-secret", "", `copy this Secret's password, which is generated once, to the file "password"`)
	fs.StringVar(&f.rackLabel, "rack-label", "", `copy this label of --node to the file "rack"`)
	fs.StringVar(&f.node, "node", "", "the Kubernetes node that runs this pod")
	fs.BoolVar(&f.hold, "hold", false, "leave the volume unchanged and wait for a signal, so that offline commands can run in the pod")
	cli.Require(c, "config", "pod", "pods-file", "identity")
	c.MarkFlagsRequiredTogether("rack-label", "node")
	return c
}

func (f *prepareFlags) run(ctx context.Context, c *cobra.Command, api *apiClient) error {
	if err := f.writePassword(ctx, api); err != nil {
		return err
	}
	if err := f.writeRack(ctx, api); err != nil {
		return err
	}
	if f.hold {
		c.PrintErrln("The node is held for maintenance.")
		<-ctx.Done()
		return ctx.Err()
	}
	return poll(ctx, c.ErrOrStderr(), func() (string, error) {
		m, err := f.member(c, api) // an upgrade may change the files while this pod waits
		if err != nil {
			return "", err
		}
		return m.prepare(ctx)
	})
}

func (f *prepareFlags) member(c *cobra.Command, api *apiClient) (*member, error) {
	text, err := os.ReadFile(f.podsFile)
	if err != nil {
		return nil, err
	}
	m := &member{api: api, identity: ref{"ConfigMap", f.identity}, pod: f.pod, pods: strings.Fields(string(text))}
	if !slices.Contains(m.pods, m.pod) {
		return nil, fmt.Errorf("%s does not list the pod %s: add brokers with the chart's value \"replicas\", not with kubectl scale", f.podsFile, f.pod)
	}
	cfg, err := f.Load(slog.New(slog.DiscardHandler)) // the node logs the warnings when it starts
	m.volume = datadir.Volume{Config: cfg, Output: c.OutOrStdout()}
	return m, err
}

func (f *prepareFlags) writePassword(ctx context.Context, api *apiClient) error {
	if f.secret == "" {
		return nil
	}
	password, err := api.generatePassword(ctx, f.secret)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(f.outputDir, passwordKey), password, 0o600)
}

func (f *prepareFlags) writeRack(ctx context.Context, api *apiClient) error {
	if f.rackLabel == "" {
		return nil
	}
	node, err := api.get(ctx, ref{"Node", f.node})
	if err != nil {
		return err
	}
	rack := node.Metadata.Labels[f.rackLabel]
	if rack == "" {
		return fmt.Errorf("the Kubernetes node %s lacks the label %s, which gives broker.rack", f.node, f.rackLabel)
	}
	return os.WriteFile(filepath.Join(f.outputDir, "rack"), []byte(rack), 0o600)
}
