package transaction

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlog/internal/cli"
)

// scope selects all partitions, the partitions of one topic, or a single partition.
type scope struct {
	topic     string
	partition int32
}

func (s *scope) register(c *cobra.Command) {
	c.Flags().StringVar(&s.topic, "topic", "", "the topic")
	c.Flags().Int32VarP(&s.partition, "partition", "p", -1, "the partition of --topic")
}

func (s *scope) findOpen(ctx context.Context, cl *kgo.Client) ([]OpenTxn, error) {
	var names []string
	if s.topic != "" {
		names = []string{s.topic}
	}
	m, err := kadm.NewClient(cl).Metadata(ctx, names...)
	if err != nil {
		return nil, err
	}
	if err := m.Topics[s.topic].Err; err != nil {
		return nil, fmt.Errorf("topic %s: %w", s.topic, err)
	}
	partitions := m.Topics.TopicsSet()
	if s.partition != -1 {
		if !partitions.Lookup(s.topic, s.partition) {
			return nil, fmt.Errorf("topic %s has no partition %d", s.topic, s.partition)
		}
		partitions = kadm.TopicsSet{s.topic: {s.partition: {}}}
	}
	return findOpen(ctx, cl, partitions)
}

// FindAllOpen lists the transactions that are open on any partition. On an error it also returns the partial
// result.
func FindAllOpen(ctx context.Context, cl *kgo.Client) ([]OpenTxn, error) {
	return (&scope{partition: -1}).findOpen(ctx, cl)
}

func findHangingCommand() *cobra.Command {
	var f cli.ClientFlags
	var s scope
	var all bool
	c := &cobra.Command{
		Use:   "find-hanging",
		Short: "Find the transactions that hold back a last stable offset",
		Long: `Find the transactions that hold back the last stable offset (LSO) of a partition.

A transaction hangs if it is open on a partition and no coordinator will end it. read_committed
consumers cannot pass it. --all also shows the transactions that are still in progress.`,
		Example: "  seedlog txn find-hanging\n  seedlog txn find-hanging --topic orders --all",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if s.partition != -1 && s.topic == "" {
				return cli.Usagef("--partition needs --topic")
			}
			return f.Connect(c, func(ctx context.Context, cl *kgo.Client) error {
				open, err := s.findOpen(ctx, cl)
				if err != nil && open == nil {
					return err
				}
				rows := slices.DeleteFunc(open, func(o OpenTxn) bool { return !o.Hanging && !all })
				err = errors.Join(printTable(c, &f, openHeader, rows, OpenTxn.line), err)
				if len(rows) < len(open) {
					fmt.Fprintln(c.ErrOrStderr(), "Transactions in progress also hold back the last stable offset; --all shows them.")
				}
				return err
			})
		},
	}
	f.Register(c)
	s.register(c)
	c.Flags().BoolVar(&all, "all", false, "show transactions in progress too")
	return c
}
