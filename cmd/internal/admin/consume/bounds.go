package consume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/cli"
)

// bounds holds the start and end offsets of partitions, and the group's committed offsets. The start and end of a
// partition without a leader are -1.
type bounds struct {
	topics       kadm.TopicDetails
	starts, ends kadm.ListedOffsets
	committed    kadm.OffsetResponses
	// highWatermarks is set only with read_committed, where the ends are the last stable offsets.
	highWatermarks kadm.ListedOffsets
	byTime         kadm.ListedOffsets // set only by awaitBounds, if the command starts at a time
}

// readBounds reads the offsets of the wanted partitions.
func (m *remaining) readBounds(ctx context.Context, wanted func(topicPartition) bool) (b bounds, err error) {
	if b.topics, err = listTopics(ctx, m.cl, m.topics); err != nil {
		return b, err
	}
	for name, t := range b.topics {
		maps.DeleteFunc(t.Partitions, func(p int32, _ kadm.PartitionDetail) bool { return !wanted(topicPartition{name, p}) })
	}
	if m.committedOnly { // these are read first, so that they exceed the ends only if a transaction is open
		_, b.highWatermarks = cli.LogBounds(ctx, m.cl, b.topics, false)
	}
	b.starts, b.ends = cli.LogBounds(ctx, m.cl, b.topics, m.committedOnly)
	if m.group != "" {
		b.committed, err = kadm.NewClient(m.cl).FetchOffsets(ctx, m.group)
		if errors.Is(err, kerr.GroupIDNotFound) {
			err = nil
		}
	}
	return b, cmp.Or(err, ctx.Err())
}

// errorOf returns the reason why an offset of the partition is unknown, or nil.
func (b bounds) errorOf(topic string, p int32) error {
	return cmp.Or(b.starts[topic][p].Err, b.ends[topic][p].Err, b.highWatermarks[topic][p].Err, b.byTime[topic][p].Err, b.committed[topic][p].Err)
}

// firstToRead returns the offset at which a read of the partition begins, and whether that is the group's committed offset.
func (b bounds) firstToRead(p topicPartition, from position) (offset int64, resumed bool) {
	start, end := b.starts[p.topic][p.partition].Offset, b.ends[p.topic][p.partition].Offset
	if at, ok := b.committed.Lookup(p.topic, p.partition); ok && at.At >= start { // if the committed offset is below the log start, --offset applies instead
		return at.At, true
	}
	return from.resolve(start, end, b.byTime[p.topic][p.partition].Offset), false
}

// warnOfOpenTransaction warns if a read_committed consumer cannot reach the end of the partition.
func (b bounds) warnOfOpenTransaction(w io.Writer, p topicPartition) {
	if end, mark := b.ends[p.topic][p.partition].Offset, b.highWatermarks[p.topic][p.partition].Offset; end < mark {
		fmt.Fprintf(w, "Warning: reading %s stops at offset %d, where a transaction is open. The log ends at %d.\n", p, end, mark)
	}
}

// warnOfDeletedStart warns if the offset of --offset or of the group is below the start of the log.
func (b bounds) warnOfDeletedStart(w io.Writer, p topicPartition, from position) {
	wanted := from.offset
	isExact := from.kind == atOffset
	if at, ok := b.committed.Lookup(p.topic, p.partition); ok && at.At >= 0 {
		wanted = at.At
		isExact = true
	}
	if start := b.starts[p.topic][p.partition].Offset; isExact && wanted < start {
		fmt.Fprintf(w, "Warning: offset %d of %s is deleted. The log starts at %d.\n", wanted, p, start)
		if first, _ := b.firstToRead(p, from); first > start {
			fmt.Fprintf(w, "Warning: the group skips offsets %d to %d of %s, because --offset applies there. Use -o start to read them.\n", start, first-1, p)
		}
	}
}

// unavailable returns an error that names the partitions whose offsets are unknown, or nil.
func (b bounds) unavailable() (all error) {
	for _, topic := range cli.SortedKeys(b.ends) {
		var partitions []int32
		var first error
		for _, p := range cli.SortedKeys(b.ends[topic]) {
			if err := b.errorOf(topic, p); err != nil {
				partitions = append(partitions, p)
				first = cmp.Or(first, err)
			}
		}
		if first != nil {
			all = errors.Join(all, fmt.Errorf("partitions %s of %s were not read: %w", cli.IDList(partitions), topic, first))
		}
	}
	return all
}

// leaderWaitMax is how long the command waits for partition leaders and the group's coordinator.
const leaderWaitMax = 30 * time.Second

// awaitBounds calls readBounds until all wanted partitions have a leader, for up to waitMax. Partitions
// that still have no leader are recorded in m.skipped.
func (m *remaining) awaitBounds(ctx context.Context, from position, wanted func(topicPartition) bool, waitMax time.Duration) (bounds, error) {
	for deadline := time.Now().Add(waitMax); ; time.Sleep(stallCheckEvery) {
		b, err := m.readBounds(ctx, wanted)
		if err == nil && from.kind == atTime {
			b.byTime = cli.OffsetsAt(ctx, m.cl, b.topics, from.millis())
		}
		cause := b.unavailable()
		_, refused := errors.AsType[*kerr.Error](cause)
		switch late := time.Now().After(deadline); {
		case err != nil && (late || !kerr.IsRetriable(err)), err == nil && cause == nil:
			return b, err
		case err == nil && (late || (refused && !kerr.IsRetriable(cause))):
			m.skipped = cause
			return b, nil
		}
	}
}

// findEnds returns, for each partition, the range of offsets to read before --exit-at-end or --until ends the command.
// If there are none, it says why.
func (f *consumeFlags) findEnds(ctx context.Context, cl *kgo.Client, topics []string, notes io.Writer) (*remaining, error) {
	left := f.newRemaining(cl, topics, notes)
	follows := left.follows()
	b, err := left.awaitBounds(ctx, f.from, func(p topicPartition) bool { return f.wants(p.partition) }, leaderWaitMax)
	if err != nil {
		return nil, err
	}
	resumed := false
	hasRecords := false
	for _, topic := range topics {
		for _, p := range cli.SortedKeys(b.ends[topic]) {
			if b.errorOf(topic, p) != nil {
				continue
			}
			start := b.starts[topic][p].Offset
			end := b.ends[topic][p].Offset
			mark := b.highWatermarks[topic][p].Offset
			key := topicPartition{topic, p}
			b.warnOfDeletedStart(notes, key, f.from)
			next, committed := b.firstToRead(key, f.from)
			resumed = resumed || committed
			hasRecords = hasRecords || start < max(end, mark)
			s := &span{topicID: b.topics[topic].ID, next: next, end: openEnd, logStart: start}
			if !follows {
				s.end = min(end, f.to.resolve(start, end, -1))
			}
			if s.end == end {
				b.warnOfOpenTransaction(notes, key)
			}
			if s.next < s.end {
				left.spans[key] = s
			}
		}
	}
	if len(left.spans) == 0 && left.skipped == nil {
		fmt.Fprintln(notes, f.whyNoRange(strings.Join(topics, ", "), hasRecords, resumed))
	}
	return left, nil
}

// whyNoRange explains why no partition has offsets to read.
func (f *consumeFlags) whyNoRange(topics string, hasRecords, resumed bool) string {
	switch {
	case !hasRecords && len(f.partitions) > 0:
		return fmt.Sprintf("There are no records in partitions %s of %s.", cli.IDList(f.partitions), topics)
	case !hasRecords:
		return fmt.Sprintf("There are no records in %s.", topics)
	case resumed:
		return fmt.Sprintf("Group %s has no more to read in %s. `seedlog group seek` moves it back.", cli.Cell(f.group), topics)
	case f.from.isEnd():
		return fmt.Sprintf("Started at the end of %s, so there is nothing to read. Use -o start to read from the beginning.", topics)
	case f.from.kind == atTime && f.until == "":
		return fmt.Sprintf("All records in %s are older than %s.", topics, f.from.time.UTC().Format(time.RFC3339))
	}
	return fmt.Sprintf("There are no records in %s from %s until %s. `seedlog topic describe` shows the offsets.", topics, f.offset, cmp.Or(f.until, "the end"))
}
