package kubernetes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/cmd/seedlog/internal/cluster"
)

// nodesAnnotation is the StatefulSet's annotation that lists the installed nodes, as a cluster.Nodes in JSON.
const nodesAnnotation = "seedlog/nodes"

func checkRemovalCommand() *cobra.Command {
	var f cli.ClientFlags
	var statefulSet string
	var kept cluster.Nodes
	c := &cobra.Command{
		Use:   "check-removal",
		Short: "Fail if an upgrade would remove a voter, or a broker that is not decommissioned",
		Long: `Fail if an upgrade would remove a voter, or a broker that is not decommissioned.

If the upgrade removes no node, the brokers are not contacted, so an upgrade can repair a cluster that is down.`,
		Example: "  seedlog kubernetes check-removal --statefulset seedlog --brokers 0,1,2 --controllers 0,1,2",
		Args:    cobra.NoArgs,
		RunE: inPod(func(ctx context.Context, c *cobra.Command, api *apiClient) error {
			removed, err := removedNodes(ctx, api, statefulSet, kept)
			if err != nil || len(removed.Brokers)+len(removed.Controllers) == 0 {
				return err
			}
			if err := f.Connect(c, func(ctx context.Context, cl *kgo.Client) error { return cluster.CheckRemoval(ctx, cl, removed) }); err != nil {
				return fmt.Errorf("refusing to remove nodes: %w. If Helm now shows pending-rollback, roll back to the deployed revision", err)
			}
			return nil
		}),
	}
	f.Register(c)
	c.Flags().StringVar(&statefulSet, "statefulset", "", "the brokers' StatefulSet")
	c.Flags().Int32SliceVar(&kept.Brokers, "brokers", nil, "the brokers after the upgrade")
	c.Flags().Int32SliceVar(&kept.Controllers, "controllers", nil, "the controllers after the upgrade")
	cli.Require(c, "statefulset")
	return c
}

// removedNodes returns the installed nodes that are not in kept.
func removedNodes(ctx context.Context, api *apiClient, statefulSet string, kept cluster.Nodes) (nodes cluster.Nodes, err error) {
	installed, err := api.get(ctx, ref{"StatefulSet", statefulSet})
	if errors.Is(err, errNotFound) { // some GitOps tools run upgrade hooks before the first installation too
		return nodes, nil
	} else if err != nil {
		return nodes, err
	}
	if err := json.Unmarshal([]byte(installed.Metadata.Annotations[nodesAnnotation]), &nodes); err != nil {
		return nodes, fmt.Errorf("the annotation %s of StatefulSet %s: %w", nodesAnnotation, statefulSet, err)
	}
	return cluster.Nodes{Brokers: without(nodes.Brokers, kept.Brokers), Controllers: without(nodes.Controllers, kept.Controllers)}, nil
}

// without returns the elements of all that are not in excluded.
func without[T comparable](all, excluded []T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return slices.Contains(excluded, v) })
}
