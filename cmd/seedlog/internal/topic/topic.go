// Package topic holds the commands that manage topics and move their partitions.
package topic

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/cmd/seedlog/internal/settings"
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
		Use:     "create TOPIC",
		Short:   "Create a topic",
		Example: "  seedlog topic create orders -p 3 -c retention.ms=3600000",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			name, err := cli.TopicArg(args, topic)
			if err != nil {
				return err
			}
			overrides, err := settings.ParsePairs(configs)
			if err != nil {
				return err
			}
			return f.Admin(c, func(ctx context.Context, a *kadm.Client) error {
				r, err := a.CreateTopic(ctx, partitions, replicas, overrides, name)
				if ifNotExists && errors.Is(err, kerr.TopicAlreadyExists) {
					return nil
				}
				if err != nil {
					return cli.Detailed(err, r.ErrMessage)
				}
				overrides.WarnNoEffect(c.ErrOrStderr(), kmsg.ConfigResourceTypeTopic)
				made := map[string]any{"topic": name, "topicId": cli.FormatID(r.ID), "partitions": r.NumPartitions, "replicationFactor": r.ReplicationFactor}
				return f.Print(c, made, "Created topic %s.\n", name)
			})
		},
	}
	f.Register(c)
	cli.TopicFlag(c, &topic)
	c.Flags().Int32VarP(&partitions, "partitions", "p", -1, "number of partitions; -1 is the controller's num.partitions")
	c.Flags().Int16VarP(&replicas, "replication-factor", "r", -1, "number of replicas; -1 is the controller's default.replication.factor")
	c.Flags().StringArrayVarP(&configs, "config", "c", nil, "a topic setting, name=value; may be repeated")
	c.Flags().BoolVar(&ifNotExists, "if-not-exists", false, "succeed if the topic exists")
	return c
}

func topicDelete() *cobra.Command {
	var f cli.ClientFlags
	var topic string
	var ifExists bool
	c := &cobra.Command{
		Use:     "delete TOPIC...",
		Short:   "Delete topics and their records",
		Example: "  seedlog topic delete orders invoices",
		RunE: func(c *cobra.Command, args []string) error {
			names, err := cli.TopicArgs(args, topic)
			if err != nil {
				return err
			}
			return f.Admin(c, func(ctx context.Context, a *kadm.Client) (failed error) {
				for _, name := range names {
					r, err := a.DeleteTopic(ctx, name)
					switch missing := errors.Is(err, kerr.UnknownTopicOrPartition); {
					case missing && ifExists:
					case missing:
						failed = errors.Join(failed, cli.UnknownTopic(name))
					case err != nil && len(names) > 1:
						return errors.Join(failed, fmt.Errorf("topic %s: %w", name, cli.Detailed(err, r.ErrMessage)))
					case err != nil:
						return cli.Detailed(err, r.ErrMessage)
					default:
						failed = errors.Join(failed, f.Print(c, map[string]any{"topic": name}, "Deleted topic %s.\n", name))
					}
				}
				return failed
			})
		},
	}
	f.Register(c)
	cli.TopicFlag(c, &topic)
	c.Flags().BoolVar(&ifExists, "if-exists", false, "succeed if there is no such topic")
	return c
}
