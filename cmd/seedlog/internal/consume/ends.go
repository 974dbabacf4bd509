package consume

import (
	"context"
	"errors"
	"maps"
	"slices"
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

type topicPartition struct {
	topic     string
	partition int32
}

// remaining tracks --exit-at-end and --until: the partitions that have not reached the offset where the command stops.
type remaining struct {
	cl            *kgo.Client
	topics        []string
	group         string
	committedOnly bool
	until         time.Time // a partition ends before its first record of this time or later; zero for none
	spans         map[topicPartition]*span
	finished      kadm.TopicsSet // since the last pauseFinished
	skipped       error          // names the partitions that had no leader at the start
}

func isolation(committedOnly bool) kgo.IsolationLevel {
	if committedOnly {
		return kgo.ReadCommitted()
	}
	return kgo.ReadUncommitted()
}

// admit advances the span of r's partition past r. It reports whether r is before the end of that span, and so
// should be printed.
func (m *remaining) admit(r *kgo.Record) bool {
	p := topicPartition{r.Topic, r.Partition}
	s := m.spans[p]
	if s == nil {
		return false
	}
	if !m.until.IsZero() && !r.Attrs.IsControl() && r.Timestamp.UnixMilli() >= m.until.UnixMilli() {
		s.end = min(s.end, r.Offset)
	}
	s.next = r.Offset + 1
	if s.next >= s.end {
		m.finish(p)
	}
	return r.Offset < s.end
}

func (m *remaining) finish(p topicPartition) {
	delete(m.spans, p)
	m.finished.Add(p.topic, p.partition)
}

// pauseFinished keeps the reader from fetching the rest of the partitions that have reached their end.
func (m *remaining) pauseFinished(reader *kgo.Client) {
	for topic := range m.finished {
		reader.PauseFetchPartitions(map[string][]int32{topic: slices.Collect(maps.Keys(m.finished[topic]))})
	}
	m.finished = nil
}

// skipGaps marks a partition as finished if its remaining records will never arrive: compaction or retention
// removed them, they were aborted, or another member of the group has read them. If a request fails, the next
// call tries again.
func (m *remaining) skipGaps(ctx context.Context) error {
	if m.until.After(time.Now()) {
		return nil // more records may be written
	}
	b, err := m.readBounds(ctx, func(p topicPartition) bool { return m.spans[p] != nil })
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	} else if err != nil {
		return nil
	}
	for p, s := range m.spans {
		s.next = max(s.next, b.starts[p.topic][p.partition].Offset, b.committed[p.topic][p.partition].At)
		if now, ok := b.ends.Lookup(p.topic, p.partition); ok && now.Err != nil {
			continue
		} else if ok {
			s.end = min(s.end, now.Offset) // the log may have been truncated, or --until has just passed
		}
		for s.next < s.end {
			next := m.nextRecord(ctx, b.topics[p.topic], p.partition, s)
			if next <= s.next {
				break
			}
			s.next = next
		}
		if s.next >= s.end {
			m.finish(p)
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
	opts := kgo.ProcessFetchPartitionOpts{Topic: topic.Topic, Partition: partition, Offset: s.next, IsolationLevel: isolation(m.committedOnly)}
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
