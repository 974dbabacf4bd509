package consume

// A consumer that receives nothing for a while may be at the end of its partitions. But it may also wait for an object
// store, a quota or a leader. This file tells the two apart by offsets.

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/admin/groups"
	"seedlog/cmd/internal/admin/settings"
	"seedlog/cmd/internal/cli"
)

// Positions holds the offset after the last record that a consumer has received from each partition.
type Positions map[topicPartition]int64

// Advance moves the positions past the fetched records.
func (at Positions) Advance(fetches kgo.Fetches) {
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if n := len(p.Records); n > 0 {
			at[topicPartition{p.Topic, p.Partition}] = p.Records[n-1].Offset + 1
		}
	})
}

// CheckAllRead fails unless a read_uncommitted consumer that began at the start of the topic has received all its records.
func (at Positions) CheckAllRead(ctx context.Context, cl *kgo.Client, topic string) error {
	r := &reader{consumeFlags: &consumeFlags{from: position{kind: atStart}}, admin: cl, topics: []string{topic}, positions: at}
	return r.checkAllRead(ctx)
}

// checkAllRead fails if the logs may have records that the command should have printed.
func (r *reader) checkAllRead(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, cli.ListTimeout)
	defer cancel()
	if r.shareGroup != "" {
		return r.checkShareLag(ctx)
	}
	left := r.left
	if left == nil || left.follows() {
		if left, err = r.findUnread(ctx); err != nil {
			return fmt.Errorf("the end offsets are unknown: %w", err)
		}
	}
	if r.group != "" {
		r.leaveToOtherMembers(ctx, left)
	}
	_, err = left.skipGaps(ctx, func() bool { return false })
	return cmp.Or(err, left.unread())
}

// findUnread returns the offsets between the consumer's positions and the present ends of the logs.
func (r *reader) findUnread(ctx context.Context) (*remaining, error) {
	left := r.newRemaining(r.admin, r.topics, io.Discard)
	left.until = time.Time{}
	b, err := left.awaitBounds(ctx, r.from, func(p topicPartition) bool { return r.wants(p.partition) }, cli.BrokerTimeout)
	if err := cmp.Or(err, left.skipped); err != nil {
		return nil, err
	}
	for topic, ends := range b.ends {
		for index, end := range ends {
			p := topicPartition{topic, index}
			next, received := r.positions[p]
			if !received {
				next, _ = b.firstToRead(p, r.from)
			}
			if next < end.Offset {
				left.spans[p] = &span{topicID: b.topics[topic].ID, next: next, end: end.Offset}
			}
		}
	}
	return left, nil
}

// leaveToOtherMembers drops the partitions that the group has assigned to another member.
func (r *reader) leaveToOtherMembers(ctx context.Context, left *remaining) {
	self, _ := r.consumer.GroupMetadata()
	d, err := groups.DescribeWithLag(ctx, r.admin, r.group)
	if err != nil {
		return // all partitions may be this member's
	}
	for _, p := range d.Partitions {
		if p.Member != "" && self != "" && p.Member != self {
			delete(left.spans, topicPartition{p.Topic, p.Partition})
		}
	}
}

// checkShareLag fails if the share group has unfinished records in the topics, and no other member that may hold them.
func (r *reader) checkShareLag(ctx context.Context) error {
	_ = r.consumer.FlushAcks(ctx) // readShared reports a failure
	d, err := groups.DescribeWithLag(ctx, r.admin, r.shareGroup)
	topics, topicsErr := listTopics(ctx, r.admin, r.topics)
	if err := cmp.Or(err, topicsErr); err != nil {
		return fmt.Errorf("the lag of the share group is unknown: %w", err)
	}
	if len(d.Members) > 1 {
		return nil
	}
	left := r.newRemaining(r.admin, r.topics, io.Discard)
	left.committedOnly = true // the group receives at least these records, whatever its share.isolation.level
	// A new share group has neither an assignment nor a lag at first. If it starts at the earliest offset, the whole log
	// counts as unread. The command would otherwise succeed before it has received anything.
	fromStart := r.shareGroupStartsAtEarliest(ctx)
	for _, topic := range r.topics {
		switch assigned := slices.ContainsFunc(d.Partitions, func(p *groups.Progress) bool { return p.Topic == topic }); {
		case assigned:
		case fromStart:
			for partition := range topics[topic].Partitions {
				left.spans[topicPartition{topic, partition}] = &span{topicID: topics[topic].ID, end: openEnd}
			}
		default:
			fmt.Fprintf(r.notes, "Warning: %s may have unread records, because the share group has not assigned it yet.\n", topic)
		}
	}
	for _, p := range d.Partitions {
		key := topicPartition{p.Topic, p.Partition}
		switch {
		case !slices.Contains(r.topics, p.Topic):
		case p.End == nil:
			return fmt.Errorf("the end offset of %s is unknown", key)
		case p.Lag == nil && fromStart:
			left.spans[key] = &span{topicID: topics[p.Topic].ID, end: openEnd}
		case p.Lag == nil && *p.End > 0:
			fmt.Fprintf(r.notes, "Warning: %s may have unread records, because the share group has no start offset there yet.\n", key)
		case p.Lag != nil && *p.Lag > 0:
			left.spans[key] = &span{topicID: topics[p.Topic].ID, next: *p.Committed, end: openEnd}
		}
	}
	_, err = left.skipGaps(ctx, func() bool { return false })
	return cmp.Or(err, left.unread())
}

// shareGroupStartsAtEarliest reports whether the share group will receive all records of a partition in which it has no
// start offset yet. It returns false if the user may not read the group's settings.
func (r *reader) shareGroupStartsAtEarliest(ctx context.Context) bool {
	described, _ := settings.Describe(ctx, r.admin, settings.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: r.shareGroup}, true)
	for _, d := range described {
		if d.Name == "share.auto.offset.reset" {
			return cli.Text(d.Value) == "earliest"
		}
	}
	return false
}
