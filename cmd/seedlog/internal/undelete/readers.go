package undelete

// This file deals with the consumers that have kept running since the deletion.
//
// Such a consumer may have read records that had no backup. Its position is then beyond the end of the topic that
// comes back, and it would skip the new records up to there. Three things prevent that:
//
//   - The promotion raises the leader epochs. A consumer that knows of epochs then finds its log truncated (KIP-320).
//   - The brokers refuse commits while the topic is hidden.
//   - Just before the promotion, the command removes the members that still hold the topic from their groups. They can
//     no longer commit their positions, join again, and continue from the restored offsets.
//
// The report tells all other readers what to do.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/cmd/seedlog/internal/mirrors"
)

// firstEpoch returns a leader epoch above all that clients remember. restored is the highest one of the spare node.
//
// An earlier run may have brought the same topic back, for too short a time to get into the backup. So the result also
// grows by one for each second since the deletion.
func (p *plan) firstEpoch(restored int32, now time.Time) int32 {
	var seconds int64
	for name := range p.Selectors {
		if deletedMs := p.deletedMs(name); deletedMs >= 0 {
			seconds = max(seconds, (now.UnixMilli()-deletedMs)/1000)
		}
	}
	return int32(min(int64(restored)+seconds, math.MaxInt32))
}

// completeOffsets looks on the spare node for partitions in which a reader of the topic has never committed. A member
// that joins again with auto.offset.reset=latest would skip the first new records there.
//
// In an empty partition, both values of that setting mean the same offset, so the group gets it. The other partitions
// need the user, and the result has a warning for each group with such partitions.
func completeOffsets(ctx context.Context, admin *kadm.Client, groups kadm.ListedGroups, topics []string) (warnings []string, _ error) {
	starts, startErr := admin.ListStartOffsets(ctx, topics...)
	ends, endErr := admin.ListEndOffsets(ctx, topics...)
	if err := cmp.Or(startErr, endErr, starts.Error(), ends.Error()); err != nil {
		return nil, err
	}

	for _, g := range groups.Sorted() {
		if g.GroupType == "share" {
			continue
		}
		committed, err := admin.FetchOffsets(ctx, g.Group)
		if err := cmp.Or(err, committed.Error()); err != nil {
			return nil, err
		}

		var empty kadm.Offsets
		var undecided []string
		for _, end := range ends.Offsets().Sorted() {
			_, hasOffset := committed.Lookup(end.Topic, end.Partition)
			switch {
			case hasOffset || len(committed[end.Topic]) == 0:
			case starts[end.Topic][end.Partition].Offset == end.At:
				empty.AddOffset(end.Topic, end.Partition, end.At, -1)
			default:
				undecided = append(undecided, fmt.Sprintf("%s-%d", end.Topic, end.Partition))
			}
		}

		if len(empty) > 0 {
			if err := admin.CommitAllOffsets(ctx, g.Group, empty); err != nil {
				return nil, err
			}
		}
		if len(undecided) > 0 {
			warnings = append(warnings, fmt.Sprintf("Group %q has no offset in %s. With auto.offset.reset=latest it can skip new records there: "+
				"stop it, and set those partitions to END with seedlog group seek.", g.Group, cli.SomeNames(undecided)))
		}
	}
	return warnings, nil
}

// removeStaleMembers removes the members that may have a position in a deleted topic from the given groups. It warns
// of the groups for which that fails, since the user needs no access to groups for anything else.
func (j *job) removeStaleMembers(ctx context.Context, groups []string) {
	// A topic that is visible has members with valid positions, and one with a new name has none.
	var topics []string
	for name, selector := range j.wanted {
		s := j.stages[name]
		if name == formerName(selector) && (s.kind == absent || hidden(s.overrides)) {
			topics = append(topics, name)
		}
	}
	if len(topics) == 0 {
		return
	}

	var failed []string
	var cause error
	for _, group := range groups {
		if err := j.cluster.session.Retry(ctx, func() error { return j.removeFrom(ctx, group, topics) }); err != nil {
			failed = append(failed, group)
			cause = err
		}
	}
	if cause != nil {
		j.warnf("The groups %q may skip new records if they have kept running, because their members could not be made to join again (%v). "+
			"Stop such a group, and move each offset that is above END back to END with seedlog group seek. Leave its lower offsets as they are.",
			failed, cause)
	}
}

// holders returns the members of a group that may have a position in the topics.
func (t *target) holders(ctx context.Context, group string, topics []string) (members []kmsg.LeaveGroupRequestMember, _ error) {
	add := func(id string, instance *string) {
		members = append(members, kmsg.LeaveGroupRequestMember{MemberID: id, InstanceID: instance, Reason: new("topic undelete")})
	}

	described, err := t.admin.DescribeGroups(ctx, group)
	classic := described[group]
	for _, m := range classic.Members {
		if mayHold(&classic, &m, topics) {
			add(m.MemberID, m.InstanceID)
		}
	}
	if err := cmp.Or(err, classic.Err); !errors.Is(err, kerr.GroupIDNotFound) {
		return members, err
	}

	// The coordinator of a consumer group revokes a deleted topic's partitions, but a busy member still has them. The
	// description omits those partitions, so the subscription decides.
	consumers, err := t.admin.DescribeConsumerGroups(ctx, group)
	for _, m := range consumers[group].Members {
		byName := slices.ContainsFunc(m.SubscribedTopics, func(topic string) bool { return slices.Contains(topics, topic) })
		if byName || len(mirrors.Matching(topics, cli.Text(m.SubscribedTopicRegex))) > 0 {
			add(m.MemberID, m.InstanceID)
		}
	}
	if err := cmp.Or(err, consumers[group].Err); !errors.Is(err, kerr.GroupIDNotFound) {
		return members, err
	}
	return nil, nil
}

func (j *job) removeFrom(ctx context.Context, group string, topics []string) error {
	members, err := j.cluster.holders(ctx, group, topics)
	if err != nil || len(members) == 0 {
		return err
	}

	req := &kmsg.LeaveGroupRequest{Group: group, Members: members}
	resp, err := req.RequestWith(ctx, j.cluster.client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil { // a member's own error means that it has left or was replaced
		return err
	}
	j.warnf("Group %q was still running, so %d of its members must join again. Restart them if they do not continue.", group, len(req.Members))
	return nil
}

// mayHold reports whether a member may have partitions of the topics. A group that is rebalancing shows no assignments.
func mayHold(g *kadm.DescribedGroup, m *kadm.DescribedGroupMember, topics []string) bool {
	if g.State != "Stable" {
		return true
	}
	assigned, ok := m.Assigned.AsConsumer()
	return ok && slices.ContainsFunc(assigned.Topics, func(t kmsg.ConsumerMemberAssignmentTopic) bool {
		return len(t.Partitions) > 0 && slices.Contains(topics, t.Topic)
	})
}
