package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// span is the offsets of a partition that remain to be read.
type span struct {
	next, end int64
}

// remaining tracks --exit-at-end: the partitions that have not reached the offset where they
// ended when the command started.
type remaining struct {
	cl            *kgo.Client
	topic, group  string
	committedOnly bool
	spans         map[int32]*span
}

func isolation(committedOnly bool) kgo.IsolationLevel {
	if committedOnly {
		return kgo.ReadCommitted()
	}
	return kgo.ReadUncommitted()
}

// bounds returns the first and the end offsets of the topic, and the group's committed offsets.
func (m *remaining) bounds(ctx context.Context) (start, end kadm.ListedOffsets, committed kadm.OffsetResponses, err error) {
	a := kadm.NewClient(m.cl)
	listEnds := a.ListEndOffsets
	if m.committedOnly {
		listEnds = a.ListCommittedOffsets
	}
	start, startErr := a.ListStartOffsets(ctx, m.topic)
	end, endErr := listEnds(ctx, m.topic)
	if m.group != "" {
		if committed, err = a.FetchOffsets(ctx, m.group); errors.Is(err, kerr.GroupIDNotFound) {
			err = nil
		}
	}
	return start, end, committed, cmp.Or(startErr, endErr, start.Error(), end.Error(), err)
}

// admit records the progress of a partition, and reports whether the record is before its end.
func (m *remaining) admit(r *kgo.Record) bool {
	s := m.spans[r.Partition]
	if s == nil {
		return false
	}
	s.next = r.Offset + 1
	if s.next >= s.end {
		delete(m.spans, r.Partition)
	}
	return r.Offset < s.end
}

// skipGaps finishes the partitions whose last offsets will never arrive: compaction or
// retention removed them, they were aborted, or another member of the group has read them.
// After a failed request, the next call tries again.
func (m *remaining) skipGaps(ctx context.Context) error {
	topics, _ := kadm.NewClient(m.cl).ListTopicsWithInternal(ctx, m.topic)
	if err := topics.Error(); errors.Is(err, kerr.UnknownTopicOrPartition) {
		return fmt.Errorf("%s: %w", m.topic, err)
	}
	start, end, committed, err := m.bounds(ctx)
	if err != nil {
		return nil
	}
	for partition, s := range m.spans {
		s.next = max(s.next, start[m.topic][partition].Offset, committed[m.topic][partition].At)
		if now, ok := end.Lookup(m.topic, partition); ok && now.Offset >= 0 {
			s.end = min(s.end, now.Offset) // the log may have been truncated
		}
		for s.next < s.end {
			next := m.nextRecord(ctx, topics[m.topic], partition, s)
			if next <= s.next {
				break
			}
			s.next = next
		}
		if s.next >= s.end {
			delete(m.spans, partition)
		}
	}
	return nil
}

// nextRecord fetches at s.next, and returns an offset below which there is nothing to print.
// The consuming client cannot tell: it hides fetches that have no records.
func (m *remaining) nextRecord(ctx context.Context, topic kadm.TopicDetail, partition int32, s *span) int64 {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, s.next, 16<<10
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic.Topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	if m.committedOnly {
		req.IsolationLevel = 1
	}
	resp, err := req.RequestWith(ctx, m.cl.Broker(int(topic.Partitions[partition].Leader)))
	if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return s.next
	}
	raw := &resp.Topics[0].Partitions[0]
	opts := kgo.ProcessFetchPartitionOpts{Topic: m.topic, Partition: partition, Offset: s.next, IsolationLevel: isolation(m.committedOnly)}
	fetched, next := kgo.ProcessFetchPartition(opts, raw, kgo.DefaultDecompressor(), nil)
	switch {
	case fetched.Err != nil:
		return s.next
	case len(fetched.Records) > 0:
		return fetched.Records[0].Offset
	case len(raw.RecordBatches) == 0 && resp.ThrottleMillis == 0:
		return raw.LastStableOffset
	}
	return next
}
