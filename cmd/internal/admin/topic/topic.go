// Package topic holds the commands that manage topics and move their partitions.
package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/admin/checklist"
	"seedlog/cmd/internal/admin/settings"
	"seedlog/cmd/internal/cli"
)

// Command returns `seedlog topic`.
func Command() *cobra.Command {
	return cli.Family("topic", "Create, list, describe, alter, move and delete topics",
		topicCreate(), topicList(), topicDescribe(), topicAlter(), topicDelete(), topicDeleteRecords(), topicReassign(), topicElect())
}

func topicCreate() *cobra.Command {
	var f cli.ClientFlags
	var partitions int32
	var replicas int16
	var configs []string
	var topic string
	var ifNotExists bool
	c := &cobra.Command{
		Use:     "create TOPIC...",
		Short:   "Create topics",
		Example: "  seedlog topic create orders -p 3 -c retention.ms=3600000",
		RunE: func(c *cobra.Command, args []string) error {
			names, err := cli.TopicArgs(args, topic)
			if err != nil {
				return err
			}
			isNumber := func(name string) bool { return strings.Trim(name, "0123456789") == "" }
			if i := slices.IndexFunc(names, isNumber); i >= 0 && len(names) > 1 {
				return cli.Usagef("unexpected argument %q: for a number of partitions, pass -p; create a topic of that name alone", names[i])
			}
			overrides, err := settings.ParsePairs(configs)
			if err != nil {
				return err
			}
			return f.Admin(c, func(ctx context.Context, a *kadm.Client) error {
				var warned sync.Once
				return eachTopic(names, func(name string) error {
					r, err := a.CreateTopic(ctx, partitions, replicas, overrides, name)
					if ifNotExists && errors.Is(err, kerr.TopicAlreadyExists) {
						return nil
					}
					if err != nil {
						return cli.Detailed(err, r.ErrMessage)
					}
					warned.Do(func() { overrides.WarnNoEffect(c.ErrOrStderr(), kmsg.ConfigResourceTypeTopic) })
					made := map[string]any{
						"topic": name, "topicId": cli.FormatID(r.ID), "partitions": r.NumPartitions, "replicationFactor": r.ReplicationFactor,
					}
					return f.Print(c, made, "Created topic %s.\n", name)
				})
			})
		},
	}
	f.Register(c)
	cli.TopicFlag(c, &topic)
	c.Flags().Int32VarP(&partitions, "partitions", "p", -1, "number of partitions; -1 is the controller's num.partitions")
	c.Flags().Int16VarP(&replicas, "replication-factor", "r", -1, "number of replicas; -1 is default.replication.factor, or else up to 3")
	c.Flags().StringArrayVarP(&configs, "config", "c", nil, "a topic setting, name=value; may be repeated")
	c.Flags().BoolVar(&ifNotExists, "if-not-exists", false, "succeed if the topic exists")
	return c
}

// eachTopic goes on after a topic that the cluster refuses, and returns all errors. It stops at any other failure, which would repeat.
func eachTopic(names []string, change func(name string) error) (failed error) {
	for _, name := range names {
		err := change(name)
		if err != nil && len(names) > 1 {
			err = fmt.Errorf("topic %s: %w", name, err)
		}
		failed = errors.Join(failed, err)
		if code, refused := errors.AsType[*kerr.Error](err); err != nil && (!refused || code == kerr.RequestTimedOut || code == kerr.NotController) {
			break
		}
	}
	return failed
}

// selectForChange is like Patterns.Topics, but an expression does not match the registry's topic either.
func selectForChange(ctx context.Context, cl *kgo.Client, patterns cli.Patterns, args []string) ([]string, error) {
	names, err := patterns.Topics(ctx, cl, args)
	if err != nil || !patterns.Enabled {
		return names, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return checklist.StateOf(name) != "" })
	if len(names) == 0 {
		return nil, cli.NoMatchError{Kind: "ordinary topic", Args: args}
	}
	return names, nil
}

type deleteFlags struct {
	cli.ClientFlags
	topic            string
	patterns         cli.Patterns
	ifExists, dryRun bool
}

func topicDelete() *cobra.Command {
	var f deleteFlags
	c := &cobra.Command{
		Use:     "delete TOPIC...",
		Short:   "Delete topics and their records",
		Example: "  seedlog topic delete orders invoices\n  seedlog topic delete --regex 'test-.*' --dry-run",
		RunE: func(c *cobra.Command, args []string) error {
			args, err := cli.TopicArgs(args, f.topic)
			if err := cmp.Or(err, f.patterns.Check(args)); err != nil {
				return err
			}
			return f.Connect(c, func(ctx context.Context, cl *kgo.Client) error {
				names, err := selectForChange(ctx, cl, f.patterns, args)
				if _, none := errors.AsType[cli.NoMatchError](err); none && f.ifExists {
					return nil
				} else if err != nil {
					return err
				}
				if !f.dryRun {
					if err := f.patterns.Confirm(ctx, c, "topics", names); err != nil {
						return err
					}
				}
				return f.deleteAll(ctx, c, cl, names)
			})
		},
	}
	f.Register(c)
	cli.TopicFlag(c, &f.topic)
	f.patterns.RegisterDeletion(c)
	c.Flags().BoolVar(&f.ifExists, "if-exists", false, "succeed if there is no such topic")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "print the topics, and delete nothing")
	return c
}

// deleteAll goes on after a missing topic, and stops at any other error.
func (f *deleteFlags) deleteAll(ctx context.Context, c *cobra.Command, cl *kgo.Client, names []string) (failed error) {
	result := "Deleted topic %s.\n"
	if f.dryRun {
		result = "Dry run: would delete topic %s.\n"
	}
	for _, name := range names {
		err := f.deleteOne(ctx, cl, name)
		switch missing := errors.Is(err, kerr.UnknownTopicOrPartition); {
		case missing && f.ifExists:
		case missing:
			failed = errors.Join(failed, cli.UnknownTopic(name))
		case err != nil && len(names) > 1:
			return errors.Join(failed, fmt.Errorf("topic %s: %w", name, err))
		case err != nil:
			return err
		default:
			if state := checklist.StateOf(name); state != "" {
				c.PrintErrf("Warning: deleting %s deletes %s.\n", name, state)
			}
			failed = errors.Join(failed, f.Print(c, map[string]any{"topic": name}, result, name))
		}
	}
	return failed
}

func (f *deleteFlags) deleteOne(ctx context.Context, cl *kgo.Client, name string) error {
	if f.dryRun {
		topics, err := cli.Topics(ctx, cl, name)
		return cmp.Or(err, topics.Error())
	}
	r, err := kadm.NewClient(cl).DeleteTopic(ctx, name)
	if f.patterns.Enabled && errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil // the topic was listed, so this is the response to a retry, or somebody else was faster
	}
	return cli.Detailed(err, r.ErrMessage)
}
