package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/cli"
	"seedlog/cmd/internal/registry/serde"
)

// The limits of one page of records. Its partitions share the bytes equally.
const (
	scanMaxPartitions = 64
	scanMaxBytes      = 64 << 20
	scanMaxTime       = 2 * time.Second
)

// readersMax is how many partitions the whole console reads at once. It bounds the memory for batches.
const readersMax = 4

// browser loads the pages that show records.
type browser struct {
	readers semaphore
	decoder *serde.Decoder // nil without a schema registry
}

func newBrowser(decoder *serde.Decoder) browser {
	return browser{make(semaphore, readersMax), decoder}
}

type recordList struct {
	Rows               []recordRow
	First, Last        int32 // the range of partitions that was read
	Partitions         int
	Backward, Filtered bool
	Examined           int
	// Next links to the following records. It is empty if all partitions were read to their end.
	Next string
}

func (b browser) loadRecords(ctx context.Context, cl *kgo.Client, p *page) (any, error) {
	t, err := readTopic(ctx, cl, p)
	if err != nil {
		return nil, err
	}
	partitions, err := selectPartitions(t, p.Query.Get("partition"))
	if err != nil {
		return nil, err
	}
	readers := newReaders(ctx, cl, p, t, partitions)
	positions, backward, err := startPositions(ctx, cl, p, t, partitions)
	if err != nil {
		return nil, err
	}
	decode, cancel := newDecodeFunc(ctx, b.decoder)
	defer cancel()
	scans := make([]*scan, len(readers))
	deadline := time.Now().Add(scanMaxTime)
	var running sync.WaitGroup
	for i, r := range readers {
		s := &scan{partition: r.request.Partition, log: r.log, batchAt: r.batchAt, decode: decode, search: []byte(p.Query.Get("q")), backward: backward,
			bytesLeft: scanMaxBytes / len(readers), deadline: deadline, position: positions[i]}
		scans[i] = s
		if !r.log.known() || s.position < 0 {
			continue
		}
		if len(s.search) > 0 {
			r.request.MaxBytes = 1 << 20
		}
		s.position = min(max(s.position, r.log.Start), r.log.End)
		s.err = b.readers.acquire(ctx)
		if s.err == nil {
			running.Go(func() {
				defer b.readers.release()
				s.run(ctx)
				r.buffered = nil
			})
		}
	}
	running.Wait()
	return newRecordList(p, scans, len(t.Partitions))
}

func newRecordList(p *page, scans []*scan, partitions int) (*recordList, error) {
	list := &recordList{Rows: merge(scans), First: scans[0].partition, Last: scans[len(scans)-1].partition, Partitions: partitions,
		Backward: scans[0].backward, Filtered: len(scans) < partitions}
	var cursor []string
	var searchedRaw error
	more := false
	for _, s := range scans {
		if errors.Is(s.err, kerr.TopicAuthorizationFailed) {
			return nil, s.err
		}
		p.unknown(fmt.Sprint("partition ", s.partition), s.err)
		searchedRaw = cmp.Or(searchedRaw, s.searchedRaw)
		list.Examined += s.examined
		cursor = append(cursor, strconv.FormatInt(s.position, 10))
		more = more || (s.log.known() && s.position >= 0 && !s.atEnd())
	}
	if searchedRaw != nil {
		p.notice(fmt.Sprint("Some records were searched without being decoded: ", searchedRaw))
	}
	if more {
		list.Next = p.With("cursor", strings.Join(cursor, "."), "live", "")
	}
	return list, nil
}

// selectPartitions parses a partition such as "3" or a range such as "64-127". An empty text selects as many
// partitions as a page can read.
func selectPartitions(t kadm.TopicDetail, text string) ([]kadm.PartitionDetail, error) {
	all := t.Partitions.Sorted()
	text = strings.TrimSpace(text)
	if text == "" && len(all) > 0 {
		return all[:min(len(all), scanMaxPartitions)], nil
	}
	low, high, _ := strings.Cut(text, "-")
	first, errFirst := strconv.Atoi(low)
	last, errLast := strconv.Atoi(cmp.Or(high, low))
	if errFirst != nil || errLast != nil || first > last || last >= len(all) || last-first >= scanMaxPartitions {
		return nil, badRequest("The topic has partitions 0 to %d. Give one of them, or a range of at most %d, such as 0-%d.",
			len(all)-1, scanMaxPartitions, min(len(all), scanMaxPartitions)-1)
	}
	return all[first : last+1], nil
}

func newReaders(ctx context.Context, cl *kgo.Client, p *page, t kadm.TopicDetail, partitions []kadm.PartitionDetail) (readers []*logReader) {
	stable := readBounds(ctx, cl, p, only(t, partitions...), true)
	all := readBounds(ctx, cl, p, only(t, partitions...), false)
	for _, d := range partitions {
		r := &logReader{client: cl, request: cli.Fetch{Topic: t, Partition: d.Partition, MaxBytes: 64 << 10}, log: all.of(d), lastStable: stable.of(d).End}
		if r.lastStable < 0 {
			r.log.End = -1
		}
		readers = append(readers, r)
	}
	return readers
}

// startPositions returns the offset at which each partition's scan begins, or -1 if that offset is unknown. An
// offset may lie outside the log.
func startPositions(
	ctx context.Context, cl *kgo.Client, p *page, t kadm.TopicDetail, partitions []kadm.PartitionDetail,
) (positions []int64, backward bool, err error) {
	var start int64
	var byTime map[int32]kadm.ListedOffset
	switch from := strings.TrimSpace(p.Query.Get("from")); from {
	case "", "newest":
		start = math.MaxInt64
		backward = true
	case "oldest":
	default:
		start, err = strconv.ParseInt(strings.ReplaceAll(from, ",", ""), 10, 64)
		if err == nil && start >= 0 {
			if err := cli.CheckOffset(ctx, cl, only(t, partitions...), start); err != nil {
				return nil, false, badRequest("Cannot start there, because %v.", err)
			}
			break
		}
		at, ok := cli.ParseTime(from, p.Now)
		if !ok {
			return nil, false, badRequest("Cannot start at %q. Give newest, oldest, an offset, %s.", from, cli.TimeForms)
		}
		start = math.MaxInt64
		byTime = cli.OffsetsAt(ctx, cl, only(t, partitions...), max(at.UnixMilli(), 0))[t.Topic]
	}
	cursor := strings.Split(p.Query.Get("cursor"), ".")
	for i, d := range partitions {
		position := start
		if found, ok := byTime[d.Partition]; ok && (found.Offset >= 0 || found.Err != nil) {
			position = found.Offset
			p.unknown(fmt.Sprintf("the offset of partition %d at that time", d.Partition), found.Err)
		}
		if i < len(cursor) && cursor[i] != "" && cursor[i] != "-1" {
			position, err = strconv.ParseInt(cursor[i], 10, 64)
			if err != nil || position < 0 {
				return nil, false, badRequest("The cursor in this link is invalid.")
			}
		}
		positions = append(positions, position)
	}
	return positions, backward, nil
}

func (b browser) loadRecord(ctx context.Context, cl *kgo.Client, p *page) (any, error) {
	t, err := readTopic(ctx, cl, p)
	if err != nil {
		return nil, err
	}
	partitions, _ := selectPartitions(t, p.Query.Get("partition"))
	offset, err := strconv.ParseInt(p.Query.Get("offset"), 10, 64)
	if err != nil || len(partitions) != 1 {
		return nil, badRequest("Give one of the topic's partitions and an offset.")
	}
	r := newReaders(ctx, cl, p, t, partitions)[0]
	if !r.log.known() {
		return nil, errors.New("the partition is unavailable")
	}
	if offset < r.log.Start || offset >= r.log.End {
		return nil, notFound("Offset %d is outside the log, which starts at %d and ends before %d.", offset, r.log.Start, r.log.End)
	}
	if err := b.readers.acquire(ctx); err != nil {
		return nil, err
	}
	defer b.readers.release()
	found, err := r.batchAt(ctx, offset)
	decode, cancel := newDecodeFunc(ctx, b.decoder)
	defer cancel()
	for _, record := range found.records {
		if record.Offset == offset {
			return newRecordRow(decode.record(record), found.outcome, detailLimits), nil
		}
	}
	return nil, cmp.Or(err, found.err, notFound("Offset %d holds a transaction marker, or compaction has removed its record.", offset))
}
