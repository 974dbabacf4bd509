package transaction

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/cli"
	"seedlog/node/mirror"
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
	open, err := findOpen(ctx, cl, partitions)
	excuseMirrors(ctx, cl, open)
	return open, errors.Join(err, excuseHidden(ctx, cl, open))
}

// excuseMirrors clears Hanging for the transactions that a mirror has copied, because the source's coordinator ends them.
// If the user may not read a topic's settings, the topic counts as an ordinary one. A mirror refuses an abort anyway.
func excuseMirrors(ctx context.Context, cl *kgo.Client, open []OpenTxn) {
	mirrors := map[string]bool{}
	for _, o := range open {
		if o.Hanging {
			mirrors[o.Topic] = false
		}
	}
	described, _ := kadm.NewClient(cl).DescribeTopicConfigs(ctx, cli.SortedKeys(mirrors)...)
	for _, topic := range described {
		mirrors[topic.Name] = slices.ContainsFunc(topic.Configs, func(c kadm.Config) bool {
			return c.Key == "mirror.state" && c.MaybeValue() != "" && c.MaybeValue() != string(mirror.Promoted)
		})
	}
	for i, o := range open {
		if mirrors[o.Topic] {
			open[i].mirrored = true
			open[i].Hanging = false
		}
	}
}

// madeUpID is a transactional ID that only a wildcard ACL covers.
const madeUpID = "any-id.seedlog"

// excuseHidden clears Hanging, and fails, if a transaction has no known owner and ACLs may hide that owner. Coordinators list only the IDs
// that the user may describe. Aborting a live transaction on one partition would lose records that its producer then commits.
func excuseHidden(ctx context.Context, cl *kgo.Client, open []OpenTxn) error {
	ownerless := func(o OpenTxn) bool { return o.Hanging && o.ID == "" }
	if !slices.ContainsFunc(open, ownerless) {
		return nil
	}

	err := checkSeesAllIDs(ctx, cl)
	if err == nil {
		return nil
	}
	for i, o := range open {
		open[i].Hanging = o.Hanging && !ownerless(o)
	}
	return fmt.Errorf("cannot tell whether the transactions without a known ID hang: %w", err)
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

// checkSeesAllIDs fails if the user may not describe some transactional IDs. It tries one ID for each ACL, because a DENY, or
// another user's ACL under allow.everyone.if.no.acl.found, hides single IDs. A user who may not list the ACLs tries only madeUpID.
func checkSeesAllIDs(ctx context.Context, cl *kgo.Client) error {
	acls, err := (&kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeTransactionalId, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}).RequestWith(ctx, cli.Bootstrap(cl))
	if err != nil {
		return err
	}

	ids := []string{madeUpID}
	for _, r := range acls.Resources {
		if r.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed {
			r.ResourceName += madeUpID
		}
		ids = append(ids, r.ResourceName)
	}

	// Any broker checks the permission, whether or not it is the coordinator.
	resp, err := (&kmsg.DescribeTransactionsRequest{TransactionalIDs: ids}).RequestWith(ctx, cli.Bootstrap(cl))
	if err != nil {
		return err
	}
	for _, state := range resp.TransactionStates {
		if state.ErrorCode == kerr.TransactionalIDAuthorizationFailed.Code {
			return errors.New("you lack DESCRIBE on all transactional IDs")
		}
	}
	return nil
}
