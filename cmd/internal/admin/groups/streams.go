package groups

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/cli"
)

const typeStreams = "streams"

func describeStreamsGroup(ctx context.Context, cl *kgo.Client, group string) (*Description, error) {
	coordinator, err := coordinatorFor(ctx, cl, group, kmsg.StreamsGroupDescribe)
	if err != nil {
		return nil, err
	}
	resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{group}}).RequestWith(ctx, cl.Broker(int(coordinator)))
	if err != nil {
		return nil, err
	}
	if len(resp.Groups) != 1 {
		return nil, fmt.Errorf("the coordinator described %d groups instead of one", len(resp.Groups))
	}
	g := resp.Groups[0]
	d := &Description{Summary: Summary{group, typeStreams, g.State, coordinator}, Assignor: cli.Text(g.AssignorName), Members: []member{}}
	for _, m := range g.Members {
		d.Members = append(d.Members, member{
			ID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost, Protocol: typeStreams,
			ActiveTasks: taskNames(m.Assignment.ActiveTasks), StandbyTasks: taskNames(m.Assignment.StandbyTasks),
			assigned: inputPartitions(g.Topology, m.Assignment.ActiveTasks),
		})
	}
	return d, disabledIsNotFound(kerr.ErrorForCode(g.ErrorCode))
}

// taskNames formats task IDs as Kafka Streams does: the subtopology, an underscore and the partition, such as
// 0_3.
func taskNames(tasks []kmsg.TaskIDs) (names []string) {
	for _, t := range tasks {
		for _, index := range slices.Sorted(slices.Values(t.Partitions)) {
			names = append(names, fmt.Sprintf("%s_%d", t.SubtopologyID, index))
		}
	}
	return names
}

// inputPartitions returns the partitions of source topics and repartition topics that the tasks read.
func inputPartitions(topology *kmsg.StreamsGroupDescribeResponseGroupTopology, tasks []kmsg.TaskIDs) (read kadm.TopicsSet) {
	if topology == nil {
		return nil
	}
	for _, sub := range topology.Subtopologies {
		topics := slices.Clone(sub.SourceTopics)
		for _, t := range sub.RepartitionSourceTopics {
			topics = append(topics, t.Topic)
		}
		for _, t := range tasks {
			if t.SubtopologyID == sub.SubtopologyID {
				for _, topic := range topics {
					read.Add(topic, t.Partitions...)
				}
			}
		}
	}
	return read
}
