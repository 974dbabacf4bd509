package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlog/internal/cli"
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
	skipped       error // names the partitions that had no leader at the start
}

func isolation(committedOnly bool) kgo.IsolationLevel {
	if committedOnly {
		return kgo.ReadCommitted()
	}
	return kgo.ReadUncommitted()
}

// bounds holds the start and end offsets of a topic's partitions, and the group's committed offsets. The start
// and end of a partition without a leader are -1.
type bounds struct {
	topic        kadm.TopicDetail
	starts, ends map[int32]kadm.ListedOffset
	committed    kadm.OffsetResponses
	// highWatermarks is set only with read_committed, where the ends are the last stable offsets.
	highWatermarks map[int32]kadm.ListedOffset
}

// readBounds reads the offsets of the wanted partitions.
func (m *remaining) readBounds(ctx context.Context, wanted func(partition int32) bool) (b bounds, err error) {
	a := kadm.NewClient(m.cl)
	topics, err := a.ListTopicsWithInternal(ctx, m.topic)
	if err = cmp.Or(err, topics.Error()); err != nil {
		return b, fmt.Errorf("%s: %w", m.topic, err)
	}
	b.topic = topics[m.topic]
	maps.DeleteFunc(b.topic.Partitions, func(p int32, _ kadm.PartitionDetail) bool { return !wanted(p) })
	if m.committedOnly { // these are read first, so that they exceed the ends only if a transaction is open
		_, marks := cli.LogBounds(ctx, m.cl, topics, false)
		b.highWatermarks = marks[m.topic]
	}
	starts, ends := cli.LogBounds(ctx, m.cl, topics, m.committedOnly)
	b.starts, b.ends = starts[m.topic], ends[m.topic]
	if m.group != "" {
		if b.committed, err = a.FetchOffsets(ctx, m.group); errors.Is(err, kerr.GroupIDNotFound) {
			err = nil
		}
	}
	return b, cmp.Or(err, ctx.Err())
}

// unavailable returns the partitions whose offsets are unknown, and the error of the first.
func (b bounds) unavailable() (partitions []int32, first error) {
	for _, p := range cli.SortedKeys(b.ends) {
		if err := cmp.Or(b.starts[p].Err, b.ends[p].Err, b.highWatermarks[p].Err); err != nil {
			partitions, first = append(partitions, p), cmp.Or(first, err)
		}
	}
	return partitions, first
}

// leaderWaitMax is how long the command waits for partition leaders and the group's coordinator.
const leaderWaitMax = 30 * time.Second

// awaitBounds calls readBounds until all wanted partitions have a leader, for up to leaderWaitMax. Partitions
// that still have no leader are recorded in m.skipped.
func (m *remaining) awaitBounds(ctx context.Context, wanted func(partition int32) bool) (bounds, error) {
	for deadline := time.Now().Add(leaderWaitMax); ; time.Sleep(stallCheckEvery) {
		b, err := m.readBounds(ctx, wanted)
		partitions, cause := b.unavailable()
		_, refused := errors.AsType[*kerr.Error](cause)
		switch late := time.Now().After(deadline); {
		case err != nil && (late || !kerr.IsRetriable(err)), err == nil && cause == nil:
			return b, err
		case err == nil && (late || refused && !kerr.IsRetriable(cause)):
			m.skipped = fmt.Errorf("partitions %s of %s were not read: %w", cli.IDList(partitions), m.topic, cause)
			return b, nil
		}
	}
}

// admit advances the span of r's partition past r. It reports whether r is before the end of that span, and so
// should be printed.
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

// skipGaps marks a partition as finished if its remaining records will never arrive: compaction or retention
// removed them, they were aborted, or another member of the group has read them. If a request fails, the next
// call tries again.
func (m *remaining) skipGaps(ctx context.Context) error {
	b, err := m.readBounds(ctx, func(p int32) bool { return m.spans[p] != nil })
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	} else if err != nil {
		return nil
	}
	for partition, s := range m.spans {
		s.next = max(s.next, b.starts[partition].Offset, b.committed[m.topic][partition].At)
		if now, ok := b.ends[partition]; ok && now.Err != nil {
			continue
		} else if ok {
			s.end = min(s.end, now.Offset) // the log may have been truncated
		}
		for s.next < s.end {
			next := m.nextRecord(ctx, b.topic, partition, s)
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

// nextRecord fetches at s.next, and returns an offset below which there is nothing to print. It sends its own
// request, because the consuming client hides responses without records.
func (m *remaining) nextRecord(ctx context.Context, topic kadm.TopicDetail, partition int32, s *span) int64 {
	raw, throttled, err := cli.Fetch{Topic: topic, Partition: partition, Offset: s.next, MaxBytes: 16 << 10, CommittedOnly: m.committedOnly}.Send(ctx, m.cl)
	if err != nil {
		return s.next
	}
	opts := kgo.ProcessFetchPartitionOpts{Topic: m.topic, Partition: partition, Offset: s.next, IsolationLevel: isolation(m.committedOnly)}
	fetched, next := kgo.ProcessFetchPartition(opts, raw, kgo.DefaultDecompressor(), nil)
	switch {
	case fetched.Err != nil:
		return s.next
	case len(fetched.Records) > 0:
		return fetched.Records[0].Offset
	case len(raw.RecordBatches) == 0 && !throttled:
		return raw.LastStableOffset
	}
	return next
}
