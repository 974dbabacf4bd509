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
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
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

// removeStaleMembers removes the members that may have a position in a deleted topic from the given groups. It warns
// of each group for which that fails, since the user needs no access to groups for anything else.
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

	for _, group := range groups {
		err := j.cluster.session.Retry(ctx, func() error { return j.removeFrom(ctx, group, topics) })
		if err != nil {
			j.warnf("If group %q has kept running, it may skip new records. Stop it, and move its offsets back to END with seedlog group seek. "+
				"Its members could not be made to join again: %v", group, err)
		}
	}
}

func (j *job) removeFrom(ctx context.Context, group string, topics []string) error {
	described, err := j.cluster.admin.DescribeGroups(ctx, group)
	g := described[group]
	err = cmp.Or(err, g.Err)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil // it is no classic group, so its coordinator has revoked the partitions by their topic ID
	} else if err != nil {
		return err
	}

	req := &kmsg.LeaveGroupRequest{Group: group}
	for _, m := range g.Members {
		if mayHold(&g, &m, topics) {
			req.Members = append(req.Members, kmsg.LeaveGroupRequestMember{MemberID: m.MemberID, InstanceID: m.InstanceID, Reason: new("topic undelete")})
		}
	}
	if len(req.Members) == 0 {
		return nil
	}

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
