package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/cli"
	"seedlog/storage/record"
)

// leaderWait bounds the fetch of each partition's first unread record, whose age is the partition's time lag.
// If the record does not arrive in time, that lag stays unknown.
const leaderWait = 10 * time.Second

// After probeAfter without a record, the remaining partitions are probed for at most probeWait. That limit keeps a leader that
// does not answer from delaying the others.
const (
	probeAfter = 100 * time.Millisecond
	probeWait  = time.Second
)

// Progress is a group's position in one partition. Nil fields are unknown.
type Progress struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed *int64 `json:"committed"`
	End       *int64 `json:"end"`
	Lag       *int64 `json:"lag"`
	TimeLagMs *int64 `json:"timeLagMs"`
	// Member is the assigned member. For a share group it is a comma-separated list.
	Member string `json:"member"`
	unread int64  // the first unread offset, if Lag is known
}

type topicPartition struct {
	topic     string
	partition int32
}

// addOffsets adds to d.Partitions the offsets and lag of each partition that is assigned to a member or has a
// committed offset.
func (d *Description) addOffsets(ctx context.Context, cl *kgo.Client) error {
	committed, shareLags, err := groupOffsets(ctx, kadm.NewClient(cl), d.Group, d.Type == typeShare)
	if err != nil {
		return err
	}
	all := committed.Partitions()
	owners := map[topicPartition][]string{}
	for _, m := range d.Members {
		m.assigned.Each(func(topic string, index int32) {
			all.Add(topic, index)
			owners[topicPartition{topic, index}] = append(owners[topicPartition{topic, index}], m.ID)
		})
	}
	d.Partitions = []*Progress{}
	d.leftOut = map[string][]string{}
	if len(all) == 0 {
		return nil
	}
	// An offline partition must not hide the others, so failures only leave its offsets unknown.
	topics, topicsErr := cli.Topics(ctx, cl, all.Topics()...)
	starts, ends, gaps := cli.LogBoundsAndGaps(ctx, cl, topics, false)
	for _, t := range all.Sorted() {
		for _, index := range t.Partitions {
			p := &Progress{Topic: t.Topic, Partition: index, Member: strings.Join(owners[topicPartition{t.Topic, index}], ",")}
			p.Committed = committedOffset(committed, t.Topic, index)
			p.End = listedOffset(ends, t.Topic, index)
			if start := listedOffset(starts, t.Topic, index); start != nil && p.Committed != nil && p.End != nil {
				p.unread = max(*p.Committed, *start)
				p.Lag = new(gaps[t.Topic][index].Outside(p.unread, *p.End))
				if lag, ok := shareLags[topicPartition{t.Topic, index}]; ok {
					p.Lag = new(min(*p.Lag, lag))
				}
				d.Lag += *p.Lag
			} else if p.End == nil || *p.End > 0 {
				cause := cmp.Or(topicsErr, topics[t.Topic].Err, ends[t.Topic][index].Err, starts[t.Topic][index].Err, committed[t.Topic][index].Err)
				d.leaveOut(t.Topic, index, cause)
			}
			d.Partitions = append(d.Partitions, p)
		}
	}
	ends.Each(func(end kadm.ListedOffset) {
		mayHaveRecords := end.Err != nil || end.Offset > starts[end.Topic][end.Partition].Offset
		if mayHaveRecords && !all.Lookup(end.Topic, end.Partition) {
			d.Unlisted++
			d.leaveOut(end.Topic, end.Partition, end.Err)
		}
	})
	d.Uncommitted = uncommitted(committed, starts, ends, gaps)
	return ctx.Err()
}

// uncommitted returns the partitions without a committed offset. End and Lag are nil if a partition's bounds are unknown.
func uncommitted(committed kadm.OffsetResponses, starts, ends kadm.ListedOffsets, gaps cli.Gaps) (found []*Progress) {
	ends.Each(func(listed kadm.ListedOffset) {
		if committedOffset(committed, listed.Topic, listed.Partition) != nil {
			return
		}

		p := &Progress{Topic: listed.Topic, Partition: listed.Partition}
		start := listedOffset(starts, p.Topic, p.Partition)
		end := listedOffset(ends, p.Topic, p.Partition)
		if start != nil && end != nil {
			p.End = end
			p.unread = *start
			p.Lag = new(gaps[p.Topic][p.Partition].Outside(*start, *end))
		}
		found = append(found, p)
	})
	return found
}

// notCommitted is the one reason for a partial lag that is no failure: the group has no lag that could be read.
const notCommitted = "the group has no committed offset there"

// leaveOut notes that d.Lag lacks a partition that may have unread records. err is nil if the group has no offset there.
func (d *Description) leaveOut(topic string, index int32, err error) {
	reason := notCommitted
	if err != nil {
		reason = err.Error()
	}
	d.LagPartial = true
	d.leftOut[reason] = append(d.leftOut[reason], fmt.Sprintf("%s-%d", topic, index))
}

func (d *Description) warnOfUncommitted(w io.Writer) {
	if len(d.leftOut[notCommitted]) > 0 {
		fmt.Fprintln(w, "Warning:", d.leftOutFor(notCommitted))
	}
}

// unreadLag returns an error that names the partitions whose offsets could not be read, or nil.
func (d *Description) unreadLag() (all error) {
	for _, reason := range cli.SortedKeys(d.leftOut) {
		if reason != notCommitted {
			all = errors.Join(all, d.leftOutFor(reason))
		}
	}
	return all
}

func (d *Description) leftOutFor(reason string) error {
	return fmt.Errorf("the lag leaves out %s: %s", cli.SomeNames(slices.Sorted(slices.Values(d.leftOut[reason]))), reason)
}

// groupOffsets returns committed offsets, or the start offsets and lags of a share group.
func groupOffsets(ctx context.Context, a *kadm.Client, group string, share bool) (kadm.OffsetResponses, map[topicPartition]int64, error) {
	if share {
		return shareOffsets(ctx, a, group)
	}
	committed, err := a.FetchOffsets(ctx, group)
	return committed, nil, cmp.Or(err, committed.Error())
}

func committedOffset(offsets kadm.OffsetResponses, topic string, index int32) *int64 {
	if o, ok := offsets.Lookup(topic, index); ok && o.At >= 0 {
		return &o.At
	}
	return nil
}

func listedOffset(offsets kadm.ListedOffsets, topic string, index int32) *int64 {
	if o, ok := offsets.Lookup(topic, index); ok && o.Err == nil && o.Offset >= 0 {
		return &o.Offset
	}
	return nil
}

// addTimeLag sets each partition's TimeLagMs, by fetching its first unread record if it has one.
func addTimeLag(ctx context.Context, f *cli.ClientFlags, admin *kgo.Client, partitions []*Progress) error {
	waiting := map[topicPartition]*Progress{}
	from := map[string]map[int32]kgo.Offset{}
	for _, p := range partitions {
		switch {
		case p.Lag == nil:
		case *p.Lag == 0:
			p.TimeLagMs = new(int64)
		default:
			if from[p.Topic] == nil {
				from[p.Topic] = map[int32]kgo.Offset{}
			}
			from[p.Topic][p.Partition] = kgo.NewOffset().At(p.unread)
			waiting[topicPartition{p.Topic, p.Partition}] = p
		}
	}
	if len(waiting) == 0 {
		return nil
	}
	cl, err := f.Client(kgo.ConsumePartitions(from), kgo.KeepControlRecords(), kgo.FetchMaxPartitionBytes(64<<10), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	limited, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	now := time.Now()
	for len(waiting) > 0 && limited.Err() == nil {
		done := map[string][]int32{}
		poll, cancel := context.WithTimeout(limited, probeAfter)
		fetches := cl.PollFetches(poll)
		cancel()
		fetches.EachRecord(func(r *kgo.Record) {
			if k := (topicPartition{r.Topic, r.Partition}); waiting[k] != nil && waiting[k].setTimeLag(r, now) {
				delete(waiting, k)
				done[r.Topic] = append(done[r.Topic], r.Partition)
			}
		})
		cl.PauseFetchPartitions(done)
		if fetches.NumRecords() == 0 {
			probeTimeLags(limited, admin, cl, waiting, now)
		}
	}
	return ctx.Err()
}

// probeTimeLags finds the waiting partitions that have no unread record, and removes them. A partition can end in an empty batch,
// which the consumer does not deliver. It returns early once the consumer has records. After an error, the next call tries again.
func probeTimeLags(ctx context.Context, admin, consumer *kgo.Client, waiting map[topicPartition]*Progress, now time.Time) {
	ctx, cancel := context.WithTimeout(ctx, probeWait)
	defer cancel()
	var names kadm.TopicsSet
	for k := range waiting {
		names.Add(k.topic, k.partition)
	}
	topics, err := cli.Topics(ctx, admin, names.Topics()...)
	if err != nil {
		return
	}

	for k, p := range waiting {
		if ctx.Err() != nil || consumer.BufferedFetchRecords() > 0 {
			return
		}
		p.fetchTimeLag(ctx, admin, topics[k.topic], 0, now)
		if p.TimeLagMs != nil {
			delete(waiting, k)
		}
	}
}

// fetchTimeLag moves p.unread past markers and empty batches, and sets p.TimeLagMs if the leader answers that far.
func (p *Progress) fetchTimeLag(ctx context.Context, cl *kgo.Client, topic kadm.TopicDetail, maxWait time.Duration, now time.Time) {
	decompressor := cli.HeaderLimiter{Decompressor: cl.OptValue(kgo.WithDecompressor).(kgo.Decompressor)}
	for p.unread < *p.End {
		raw, resume, err := cli.Fetch{Topic: topic, Partition: p.Partition, Offset: p.unread, MaxBytes: 16 << 10, MaxWait: maxWait}.Send(ctx, cl)
		if err != nil {
			return
		}
		if h, err := record.ParseHeader(raw.RecordBatches); err == nil && h.Count > cli.BatchMaxRecords {
			return
		}
		opts := kgo.ProcessFetchPartitionOpts{Topic: p.Topic, Partition: p.Partition, Offset: p.unread}
		fetched, next := kgo.ProcessFetchPartition(opts, raw, decompressor, nil)
		if len(fetched.Records) > 0 {
			p.setTimeLag(fetched.Records[0], now)
			return
		}
		next = max(next, resume)
		if fetched.Err != nil || next <= p.unread {
			return
		}
		p.unread = next
	}
	p.TimeLagMs = new(int64)
}

const (
	// fetchersMax is how many batches FetchTimeLags decodes at once.
	fetchersMax = 4
	// tieredWait gives a leader time to download a tiered segment.
	tieredWait = 300 * time.Millisecond
)

// FetchTimeLags sets TimeLagMs for the partitions of any number of groups, which one consumer could not read at once. It fetches
// each distinct offset once, in the given order. A time lag stays unknown if its fetch fails, or ctx has ended.
func FetchTimeLags(ctx context.Context, cl *kgo.Client, partitions []*Progress) {
	type position struct {
		topicPartition
		offset int64
	}
	var distinct []*Progress
	var names kadm.TopicsSet
	sharers := map[position][]*Progress{}
	for _, p := range partitions {
		if p.Lag != nil && *p.Lag == 0 {
			p.TimeLagMs = new(int64)
		} else if p.Lag != nil {
			at := position{topicPartition{p.Topic, p.Partition}, p.unread}
			if sharers[at] == nil {
				distinct = append(distinct, p)
				names.Add(p.Topic, p.Partition)
			}
			sharers[at] = append(sharers[at], p)
		}
	}
	if len(distinct) == 0 {
		return
	}
	topics, err := cli.Topics(ctx, cl, names.Topics()...)
	if err != nil {
		return
	}

	now := time.Now() // one reading for all, or a later fetch would make its record look older
	inParallel(len(distinct), fetchersMax, func(i int) {
		p := distinct[i]
		same := sharers[position{topicPartition{p.Topic, p.Partition}, p.unread}] // before the fetch moves p.unread
		if ctx.Err() == nil {
			p.fetchTimeLag(ctx, cl, topics[p.Topic], tieredWait, now)
		}
		for _, other := range same {
			other.TimeLagMs = p.TimeLagMs
		}
	})
}

// setTimeLag sets p.TimeLagMs to the age of the unread record r. It returns false if r is a transaction marker
// and the next record must be tried. A marker at the log end gives a lag of 0, because a consumer that has
// read all data often commits the offset of that marker rather than the log end.
func (p *Progress) setTimeLag(r *kgo.Record, now time.Time) bool {
	switch {
	case r.Attrs.IsControl() && r.Offset+1 < *p.End:
		return false
	case r.Attrs.IsControl():
		p.TimeLagMs = new(int64)
	case r.Timestamp.UnixMilli() >= 0:
		p.TimeLagMs = new(max(now.Sub(r.Timestamp).Milliseconds(), 0))
	}
	return true
}
