package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/cli"
)

const typeShare = "share"

func describeShareGroup(ctx context.Context, cl *kgo.Client, group string) (*Description, error) {
	if _, err := coordinatorFor(ctx, cl, group, kmsg.ShareGroupDescribe); err != nil {
		return nil, err
	}
	described, err := kadm.NewClient(cl).DescribeShareGroups(ctx, group)
	g := described[group]
	d := &Description{Summary: Summary{group, typeShare, g.GroupState, g.Coordinator.NodeID}, Assignor: g.Assignor, Members: []member{}}
	for _, m := range g.Members {
		d.Members = append(d.Members, member{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost, Protocol: typeShare, assigned: m.Assignment})
	}
	return d, disabledIsNotFound(cmp.Or(err, g.Err))
}

// isShareGroup reports whether the group exists and is a share group.
func isShareGroup(ctx context.Context, cl *kgo.Client, group string) (bool, error) {
	_, err := describeShareGroup(ctx, cl, group)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return false, nil
	}
	return err == nil, err
}

// shareOffsets returns a share group's start offsets in the form of committed offsets, and its known lags.
// A partition that cannot be read has the offset -1 and an error.
func shareOffsets(ctx context.Context, a *kadm.Client, group string) (kadm.OffsetResponses, map[topicPartition]int64, error) {
	described, err := a.DescribeShareGroupOffsets(ctx, group)
	starts := kadm.OffsetResponses{}
	lags := map[topicPartition]int64{}
	described[group].Offsets.Each(func(o kadm.ShareOffset) {
		if o.Err != nil {
			o.StartOffset = -1
		} else if o.Lag >= 0 {
			lags[topicPartition{o.Topic, o.Partition}] = o.Lag
		}
		starts.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.StartOffset}, Err: o.Err})
	})
	return starts, lags, cmp.Or(err, described[group].Err)
}

// alterShareOffsets sets a share group's start offsets. It sends the request itself, because kadm would drop
// the broker's error message.
func alterShareOffsets(ctx context.Context, cl *kgo.Client, group string, offsets kadm.Offsets) error {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group}
	for topic, partitions := range offsets {
		t := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic}
		for index, o := range partitions {
			t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: index, StartOffset: o.At})
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := cli.ResponseError(p.ErrorCode, p.ErrorMessage); err != nil {
				return fmt.Errorf("%s-%d: %w", cell(t.Topic), p.Partition, err)
			}
		}
	}
	return cli.ResponseError(resp.ErrorCode, resp.ErrorMessage)
}

// deleteShareOffsets deletes a share group's offsets for whole topics. The protocol cannot delete them for
// single partitions.
func deleteShareOffsets(ctx context.Context, a *kadm.Client, group string, selected kadm.TopicsSet) error {
	topics, err := a.ListTopicsWithInternal(ctx, selected.Topics()...)
	if err != nil {
		return err
	}
	for _, t := range selected.Sorted() {
		if len(t.Partitions) < len(topics[t.Topic].Partitions) {
			return fmt.Errorf("a share group's offsets can only be deleted for a whole topic: use --topic %s", t.Topic)
		}
	}
	r, err := a.DeleteShareGroupOffsets(ctx, group, selected.Topics()...)
	return errors.Join(err, r.Error())
}
