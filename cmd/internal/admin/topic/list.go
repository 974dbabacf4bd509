package topic

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/admin/move"
	"seedlog/cmd/internal/cli"
)

// listedMove is one reassignment in the output of `topic reassign --list`.
type listedMove struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
	Adding    []int32 `json:"adding"`
	Removing  []int32 `json:"removing"`
}

// listMoves lists the reassignments in progress for the given partitions. It gives up after cli.ListTimeout if no
// controller responds.
func listMoves(ctx context.Context, a *kadm.Client, partitions kadm.TopicsSet) (kadm.ListPartitionReassignmentsResponses, error) {
	ctx, cancel := context.WithTimeout(ctx, cli.ListTimeout)
	defer cancel()
	moving, err := a.ListPartitionReassignments(ctx, partitions)
	return moving, listError(err)
}

// listAllMoves is like listMoves for all topics, including those that the user may not describe. kadm cannot ask that.
func listAllMoves(ctx context.Context, cl *kgo.Client) (kadm.ListPartitionReassignmentsResponses, error) {
	ctx, cancel := context.WithTimeout(ctx, cli.ListTimeout)
	defer cancel()
	topics, err := move.ListReassignments(ctx, cl)
	moving := kadm.ListPartitionReassignmentsResponses{}
	for _, t := range topics {
		moving[t.Topic] = map[int32]kadm.ListPartitionReassignmentsResponse{}
		for _, p := range t.Partitions {
			moving[t.Topic][p.Partition] = kadm.ListPartitionReassignmentsResponse{
				Topic: t.Topic, Partition: p.Partition, Replicas: p.Replicas, AddingReplicas: p.AddingReplicas, RemovingReplicas: p.RemovingReplicas,
			}
		}
	}
	return moving, listError(err)
}

func listError(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("listing the reassignments: %w", kerr.RequestTimedOut)
	}
	return err
}

func (f *reassignFlags) runList(ctx context.Context, c *cobra.Command, _ *kadm.Client) error {
	moving, err := listAllMoves(ctx, f.client)
	if err != nil {
		return err
	}
	moves := []listedMove{}
	rows := []string{"PARTITION\tREPLICAS\tADDING\tREMOVING"}
	for _, m := range moving.Sorted() {
		moves = append(moves, listedMove{m.Topic, m.Partition, m.Replicas, append([]int32{}, m.AddingReplicas...), append([]int32{}, m.RemovingReplicas...)})
		row := fmt.Sprintf("%s-%d\t%s\t%s\t%s", m.Topic, m.Partition, cli.IDList(m.Replicas), cli.IDList(m.AddingReplicas), cli.IDList(m.RemovingReplicas))
		rows = append(rows, row)
	}
	if len(moves) == 0 {
		rows = []string{"No reassignments are in progress."}
	}
	return f.PrintTable(c, moves, rows)
}
