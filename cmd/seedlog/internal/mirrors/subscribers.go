package mirrors

import (
	"context"
	"errors"
	"regexp"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/seedlog/internal/cli"
)

// warnOfSubscribers names the groups whose members on this cluster subscribe to some of the topics, and what follows from that.
func warnOfSubscribers(ctx context.Context, c *cobra.Command, cl *kgo.Client, topics []string, consequence string) {
	if len(topics) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, cli.ListTimeout)
	defer cancel()
	s := subscribers{client: cl, topics: slices.Sorted(slices.Values(topics)), byGroup: map[string][]string{}}
	if err := s.find(ctx); err != nil {
		c.PrintErrf("Warning: cannot check for running consumers: %v\n", err)
	}
	for _, group := range cli.SortedKeys(s.byGroup) {
		read := slices.Compact(slices.Sorted(slices.Values(s.byGroup[group])))
		c.PrintErrf("Warning: group %q has members on this cluster that subscribe to %s. %s\n", group, cli.SomeNames(read), consequence)
	}
}

// subscribers finds the groups that subscribe to some topics. Assignments would not do, because a topic that was just
// created is not assigned yet.
type subscribers struct {
	client  *kgo.Client
	topics  []string // sorted
	byGroup map[string][]string
}

func (s subscribers) add(group string, subscribed ...string) {
	for _, topic := range subscribed {
		if _, wanted := slices.BinarySearch(s.topics, topic); wanted {
			s.byGroup[group] = append(s.byGroup[group], topic)
		}
	}
}

func (s subscribers) find(ctx context.Context) error {
	listed, err := kadm.NewClient(s.client).ListGroups(ctx)
	byType := map[string]kadm.ListedGroups{"classic": {}, "consumer": {}, "share": {}, "streams": {}}
	for id, g := range listed {
		if g.State != "Empty" && byType[g.GroupType] != nil {
			byType[g.GroupType][id] = g
		}
	}
	for name, find := range map[string]func(context.Context, kadm.ListedGroups) error{
		"classic": s.findClassic, "consumer": s.findConsumer, "share": s.findShare, "streams": s.findStreams,
	} {
		if len(byType[name]) > 0 {
			err = errors.Join(err, find(ctx, byType[name]))
		}
	}
	return err
}

func (s subscribers) findClassic(ctx context.Context, groups kadm.ListedGroups) error {
	described, err := kadm.NewClient(s.client).DescribeGroups(ctx, groups.Groups()...)
	for id, g := range described {
		s.add(id, g.JoinTopics()...)
	}
	return err
}

func (s subscribers) findConsumer(ctx context.Context, groups kadm.ListedGroups) error {
	described, err := kadm.NewClient(s.client).DescribeConsumerGroups(ctx, groups.Groups()...)
	for id, g := range described {
		for _, m := range g.Members {
			s.add(id, m.SubscribedTopics...)
			s.add(id, Matching(s.topics, cli.Text(m.SubscribedTopicRegex))...)
		}
	}
	return err
}

func (s subscribers) findShare(ctx context.Context, groups kadm.ListedGroups) error {
	described, err := kadm.NewClient(s.client).DescribeShareGroups(ctx, groups.Groups()...)
	for id, g := range described {
		for _, m := range g.Members {
			s.add(id, m.SubscribedTopicNames...)
		}
	}
	return err
}

func (s subscribers) findStreams(ctx context.Context, groups kadm.ListedGroups) error {
	for id, listed := range groups {
		resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{id}}).RequestWith(ctx, s.client.Broker(int(listed.Coordinator)))
		if err != nil {
			return err
		}
		if len(resp.Groups) == 1 && resp.Groups[0].Topology != nil {
			for _, sub := range resp.Groups[0].Topology.Subtopologies {
				s.add(id, sub.SourceTopics...)
			}
		}
	}
	return nil
}

// Matching returns the names that an RE2 expression matches as a whole. An empty or invalid one matches none.
func Matching(names []string, expression string) []string {
	re, err := regexp.Compile(expression)
	if err != nil || expression == "" {
		return nil
	}
	re.Longest()
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return re.FindString(name) != name })
}
