package topic

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/cmd/seedlog/internal/cli"
)

// listedMove is one reassignment in the output of `topic reassign --list`.
type listedMove struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
	Adding    []int32 `json:"adding"`
	Removing  []int32 `json:"removing"`
}

// listMoves lists the reassignments in progress for the given partitions, or for all topics if partitions is
// nil. It gives up after cli.ListTimeout if no controller responds.
func listMoves(ctx context.Context, a *kadm.Client, partitions kadm.TopicsSet) (kadm.ListPartitionReassignmentsResponses, error) {
	ctx, cancel := context.WithTimeout(ctx, cli.ListTimeout)
	defer cancel()
	if partitions == nil { // for nil, kadm would return nothing without sending a request
		m, err := a.Metadata(ctx)
		if err != nil {
			return nil, err
		}
		partitions = m.Topics.TopicsSet()
	}
	moving, err := a.ListPartitionReassignments(ctx, partitions)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("listing the reassignments: %w", kerr.RequestTimedOut)
	}
	return moving, err
}

func (f *reassignFlags) runList(ctx context.Context, c *cobra.Command, a *kadm.Client) error {
	moving, err := listMoves(ctx, a, nil)
	if err != nil {
		return err
	}
	moves, rows := []listedMove{}, []string{"PARTITION\tREPLICAS\tADDING\tREMOVING"}
	for _, m := range moving.Sorted() {
		moves = append(moves, listedMove{m.Topic, m.Partition, m.Replicas, append([]int32{}, m.AddingReplicas...), append([]int32{}, m.RemovingReplicas...)})
		rows = append(rows, fmt.Sprintf("%s-%d\t%s\t%s\t%s", m.Topic, m.Partition, cli.IDList(m.Replicas), cli.IDList(m.AddingReplicas), cli.IDList(m.RemovingReplicas)))
	}
	if len(moves) == 0 {
		rows = []string{"No reassignments are in progress."}
	}
	return f.PrintTable(c, moves, rows)
}
