package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlog/internal/cli"
)

// description is what `group describe` prints.
type description struct {
	summary
	Assignor   string      `json:"assignor"`
	Lag        int64       `json:"lag"`
	Members    []member    `json:"members"`
	Partitions []*progress `json:"partitions"`
}

type member struct {
	ID         string  `json:"memberId"`
	InstanceID *string `json:"instanceId"`
	ClientID   string  `json:"clientId"`
	Host       string  `json:"host"`
	Protocol   string  `json:"protocol"`
	assigned   kadm.TopicsSet
}

func describeCommand() *cobra.Command {
	var f cli.ClientFlags
	c := &cobra.Command{
		Use:   "describe GROUP",
		Short: "Show a group's members, offsets and lag",
		Long: `Show a group's members, offsets and lag.

LAG counts the offsets that are still to be read. TIME-LAG is the age of the first
unread record, by its timestamp and this machine's clock.`,
		Example: "  seedlog group describe billing",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return f.Connect(c, func(ctx context.Context, cl *kgo.Client) error {
				d, err := describe(ctx, kadm.NewClient(cl), args[0])
				if err == nil {
					err = d.addOffsets(ctx, cl)
				}
				if err == nil {
					err = addTimeLag(ctx, &f, d.Partitions)
				}
				if err != nil {
					return fmt.Errorf("group %s: %w", cell(args[0]), err)
				}
				return f.Print(c, d, "%s", d)
			})
		},
	}
	f.Register(c)
	return c
}

// describe returns the state and the members of a group of either type, or kerr.GroupIDNotFound.
func describe(ctx context.Context, a *kadm.Client, group string) (*description, error) {
	classic, err := a.DescribeGroups(ctx, group)
	g := classic[group]
	if err = cmp.Or(err, g.Err); errors.Is(err, kerr.GroupIDNotFound) || g.State == "Dead" {
		return describeConsumerGroup(ctx, a, group)
	}
	d := &description{summary: summary{group, "classic", g.State, g.Coordinator.NodeID}, Assignor: g.Protocol, Members: []member{}}
	for _, m := range g.Members {
		var assigned kadm.TopicsSet
		if c, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range c.Topics {
				assigned.Add(t.Topic, t.Partitions...)
			}
		}
		d.Members = append(d.Members, member{m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, "classic", assigned})
	}
	return d, err
}

func describeConsumerGroup(ctx context.Context, a *kadm.Client, group string) (*description, error) {
	described, err := a.DescribeConsumerGroups(ctx, group)
	g := described[group]
	if err = cmp.Or(err, g.Err); errors.Is(err, kerr.UnsupportedVersion) {
		return nil, kerr.GroupIDNotFound // the cluster has classic groups only
	}
	d := &description{summary: summary{group, "consumer", g.State, g.Coordinator.NodeID}, Assignor: g.AssignorName, Members: []member{}}
	for _, m := range g.Members {
		protocol := "consumer"
		if m.MemberType == 0 {
			protocol = "classic"
		}
		d.Members = append(d.Members, member{m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, protocol, m.Assignment})
	}
	return d, err
}

func (d *description) String() string {
	text := table{
		{"GROUP", "TYPE", "STATE", "COORDINATOR", "ASSIGNOR", "MEMBERS", "LAG"},
		{d.Group, d.Type, d.State, d.Coordinator, d.Assignor, len(d.Members), d.Lag},
	}.String()
	partitions := table{{"TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "TIME-LAG", "MEMBER"}}
	for _, p := range d.Partitions {
		age := ""
		if p.TimeLagMs != nil {
			age = (time.Duration(*p.TimeLagMs) * time.Millisecond).Round(100 * time.Millisecond).String()
		}
		partitions.add(p.Topic, p.Partition, p.Committed, p.End, p.Lag, age, p.Member)
	}
	members := table{{"MEMBER", "INSTANCE", "CLIENT", "HOST", "PROTOCOL"}}
	for _, m := range d.Members {
		members.add(m.ID, cli.Text(m.InstanceID), m.ClientID, m.Host, m.Protocol)
	}
	for _, t := range []table{partitions, members} {
		if len(t) > 1 {
			text += "\n" + t.String()
		}
	}
	return text
}
