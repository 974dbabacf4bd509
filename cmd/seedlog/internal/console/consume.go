package console

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/cmd/seedlog/internal/schemas"
)

type consumeFlags struct {
	cli.ClientFlags
	topic, group, layout, offset string
	partitions                   []int32
	max                          int64
	fromBeginning, exitAtEnd     bool
	isolation, shareGroup        string
	timeoutMs                    uint32
	registry                     schemas.Flag
}

// ConsumeCommand returns `seedlog consume`.
func ConsumeCommand() *cobra.Command {
	var f consumeFlags
	c := &cobra.Command{
		Use:   "consume TOPIC",
		Short: "Print records",
		Example: `  seedlog consume orders -o start -e
  seedlog consume orders -g billing -f '%t %p %o %k %v\n'
  seedlog consume jobs --share-group workers
  seedlog consume orders --schema-registry http://127.0.0.1:8081`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			topic, err := cli.TopicArg(args, f.topic)
			if err != nil {
				return err
			}
			return cli.Explain(f.run(c, topic), f.Brokers)
		},
	}
	f.Register(c)
	f.registry.Register(c)
	cli.TopicFlag(c, &f.topic)
	c.Flags().StringVarP(&f.group, "group", "g", "", "read as a member of this group and commit")
	c.Flags().StringVar(&f.shareGroup, "share-group", "", "read as a member of this share group and accept what is printed")
	c.Flags().StringVarP(&f.layout, "output", "f", "%v\n", "layout of a record: %t topic, %p partition, %o offset, %k key, %v value, %h{...} headers, %d timestamp")
	c.Flags().StringVarP(&f.offset, "offset", "o", "end", "where to start: start, end, an offset, or -N for N before the end")
	c.Flags().Int32SliceVarP(&f.partitions, "partition", "p", nil, "only these partitions")
	c.Flags().Int64VarP(&f.max, "num", "n", 0, "stop after this many records")
	c.Flags().Int64Var(&f.max, "max-messages", 0, "the same as -n")
	c.Flags().BoolVar(&f.fromBeginning, "from-beginning", false, "the same as -o start")
	c.Flags().BoolVarP(&f.exitAtEnd, "exit-at-end", "e", false, "stop at the offsets where the log ended when the command started")
	c.Flags().StringVar(&f.isolation, "isolation-level", "read_uncommitted", "read_committed hides open and aborted transactions")
	c.Flags().Uint32Var(&f.timeoutMs, "timeout-ms", 0, "stop when no record arrives for this long; 0 is never")
	return c
}

func (f *consumeFlags) startsAtEnd() bool {
	return !f.fromBeginning && (f.offset == "end" || f.offset == "latest")
}

func (f *consumeFlags) start() (kgo.Offset, error) {
	if f.fromBeginning || f.offset == "start" || f.offset == "beginning" || f.offset == "earliest" {
		return kgo.NewOffset().AtStart(), nil
	}
	if f.startsAtEnd() {
		return kgo.NewOffset().AtEnd(), nil
	}
	n, err := strconv.ParseInt(f.offset, 10, 64)
	if err != nil {
		return kgo.Offset{}, cli.Usagef("--offset is %q: use start, end, a number, or -N", f.offset)
	}
	if strings.HasPrefix(f.offset, "-") {
		return kgo.NewOffset().AtEnd().Relative(n), nil
	}
	return kgo.NewOffset().At(n), nil
}

// printer appends a formatted record to a buffer.
type printer func([]byte, *kgo.Record) []byte

// printer returns the printer that the flags select. Without a schema registry, decoder is nil.
func (f *consumeFlags) printer(c *cobra.Command, decoder *recordDecoder) (printer, error) {
	asJSON, err := f.JSON()
	switch {
	case err != nil:
		return nil, err
	case asJSON && c.Flags().Changed("output"):
		return nil, cli.Usagef("--output and --format json exclude each other")
	case asJSON && decoder != nil:
		return decoder.appendJSON, nil
	case asJSON:
		return appendJSON, nil
	}
	layout, err := kgo.NewRecordFormatter(f.layout)
	if err != nil {
		return nil, cli.Usagef("-f: %v", err)
	}
	if decoder != nil {
		return decoder.withLayout(layout.AppendRecord), nil
	}
	return layout.AppendRecord, nil
}

func (f *consumeFlags) run(c *cobra.Command, topic string) error {
	start, err := f.start()
	if err != nil {
		return err
	}
	var decoder *recordDecoder
	if registry, err := f.registry.Decoder(&f.ClientFlags); err != nil {
		return err
	} else if registry != nil {
		decoder = newRecordDecoder(registry, c.ErrOrStderr())
		defer decoder.summarize()
	}
	out, err := f.printer(c, decoder)
	if err != nil {
		return err
	}
	if err := f.checkShareFlags(c); err != nil {
		return err
	}
	switch {
	case f.group != "" && len(f.partitions) > 0:
		return cli.Usagef("--group and --partition exclude each other: a group assigns the partitions")
	case f.isolation != "read_uncommitted" && !f.committedOnly():
		return cli.Usagef("--isolation-level is %q: use read_committed or read_uncommitted", f.isolation)
	}
	admin, err := f.Client(kgo.BrokerMaxReadBytes(clientMaxBytes))
	if err != nil {
		return err
	}
	defer admin.Close()
	ctx, stop := streamContext(c)
	defer stop()
	if err := f.check(ctx, admin, topic, c.ErrOrStderr()); err != nil {
		return err
	}
	if f.shareGroup != "" {
		if isOtherGroupType(ctx, admin, f.shareGroup) {
			return fmt.Errorf("group %s is not a share group: use another group ID", f.shareGroup)
		}
		return f.readShared(ctx, topic, out, c)
	}
	var left *remaining
	var skipped error
	if f.exitAtEnd {
		if left, err = f.findEnds(ctx, admin, topic, c.ErrOrStderr()); err != nil {
			return err
		}
		if skipped = left.skipped; len(left.spans) == 0 {
			return skipped
		}
	}
	cl, err := f.Client(f.options(topic, start, left)...)
	if err != nil {
		return err
	}
	defer cl.Close()
	if err = f.read(ctx, cl, left, out, c); errors.Is(err, syscall.EPIPE) {
		err = nil // the reader, such as head, has closed the pipe
	}
	return errors.Join(err, f.commit(cl), skipped)
}

func (f *consumeFlags) committedOnly() bool { return f.isolation == "read_committed" }

func (f *consumeFlags) options(topic string, start kgo.Offset, left *remaining) []kgo.Opt {
	// Receive transaction markers although they are not printed. A log often ends with one, and the command must
	// see it to know that it has reached the end.
	opts := []kgo.Opt{kgo.KeepControlRecords(), kgo.FetchIsolationLevel(isolation(f.committedOnly())), kgo.BrokerMaxReadBytes(clientMaxBytes)}
	from := make(map[int32]kgo.Offset)
	switch {
	case f.group != "":
		opts = append(opts, kgo.ConsumerGroup(f.group), kgo.AutoCommitMarks())
	case left != nil:
		for p, s := range left.spans {
			from[p] = kgo.NewOffset().At(s.next)
		}
		start = kgo.NewOffset().AtStart() // the client resets to this offset if retention deletes records that the command has yet to read
	default:
		for _, p := range f.partitions {
			from[p] = start
		}
	}
	opts = append(opts, kgo.ConsumeResetOffset(start))
	if len(from) == 0 {
		return append(opts, kgo.ConsumeTopics(topic))
	}
	return append(opts, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}))
}

// stallCheckEvery is how often the command checks for --timeout-ms and for stalled partitions.
const stallCheckEvery = 500 * time.Millisecond

// read prints records until the record limit, --timeout-ms or --exit-at-end stops it. `left` holds the offsets
// that remain to be read, and is nil without --exit-at-end.
func (f *consumeFlags) read(ctx context.Context, cl *kgo.Client, left *remaining, layout printer, c *cobra.Command) error {
	w := bufio.NewWriterSize(c.OutOrStdout(), 64<<10)
	var waited, idle time.Duration // time spent waiting for records: since the last stall check, and since the last record
	printed := int64(0)
	more := func() bool { return (f.max <= 0 || printed < f.max) && (left == nil || len(left.spans) > 0) }
	for more() && (f.timeoutMs == 0 || idle.Milliseconds() < int64(f.timeoutMs)) {
		began := time.Now()
		fetches, err := poll(ctx, cl, c.ErrOrStderr())
		if ctx.Err() != nil {
			return nil
		}
		var done []*kgo.Record
		for it := fetches.RecordIter(); !it.Done() && more(); {
			r := it.Next()
			if left != nil && !left.admit(r) {
				continue
			}
			if !r.Attrs.IsControl() {
				_, _ = w.Write(layout(w.AvailableBuffer(), r)) // a write error is reported by the later Flush
				printed++
			}
			done = append(done, r)
		}
		if err := w.Flush(); err != nil {
			return err
		}
		f.markDone(cl, done)
		waited, idle = waited+time.Since(began), idle+time.Since(began)
		if len(done) > 0 {
			waited, idle = 0, 0
		}
		if err == nil && left != nil && waited >= stallCheckEvery {
			waited, err = 0, left.skipGaps(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// poll waits briefly for records. If the client can recover from an error, poll prints a warning instead of
// returning the error.
func poll(ctx context.Context, cl *kgo.Client, warnings io.Writer) (kgo.Fetches, error) {
	ctx, cancel := context.WithTimeout(ctx, stallCheckEvery)
	defer cancel()
	fetches := cl.PollFetches(ctx)
	for _, e := range fetches.Errors() {
		_, truncated := errors.AsType[*kgo.ErrDataLoss](e.Err)
		_, unreachable := errors.AsType[*net.OpError](e.Err)
		switch {
		case errors.Is(e.Err, ctx.Err()):
		case truncated, unreachable, errors.Is(e.Err, kerr.UnknownMemberID), errors.Is(e.Err, kerr.IllegalGeneration):
			fmt.Fprintln(warnings, "Warning:", e.Err)
		case e.Topic == "":
			return fetches, e.Err
		default:
			return fetches, fmt.Errorf("%s-%d: %w", e.Topic, e.Partition, e.Err)
		}
	}
	return fetches, nil
}

// commitTimeout bounds the final commit.
const commitTimeout = 5 * time.Second

// commit commits the offsets of the printed records when the command ends. The client's automatic commits are
// not enough: they are periodic, and never include the records of the last poll.
func (f *consumeFlags) commit(cl *kgo.Client) error {
	if f.group == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), commitTimeout)
	defer cancel()
	if err := cl.CommitMarkedOffsets(ctx); err != nil {
		return fmt.Errorf("committing offsets: %w", err)
	}
	return nil
}

// check verifies that the topic and partitions exist. The client would otherwise wait for them silently.
func (f *consumeFlags) check(ctx context.Context, cl *kgo.Client, topic string, notes io.Writer) error {
	topics, err := kadm.NewClient(cl).ListTopicsWithInternal(ctx, topic)
	if err != nil {
		return err
	}
	if err := topics.Error(); err != nil {
		return fmt.Errorf("%s: %w", topic, err)
	}
	for _, p := range f.partitions {
		if _, ok := topics[topic].Partitions[p]; !ok {
			return fmt.Errorf("there is no partition %s-%d", topic, p)
		}
	}
	for _, p := range topics[topic].Partitions.Sorted() {
		if p.Leader < 0 && f.wants(p.Partition) {
			fmt.Fprintf(notes, "Waiting for a leader of %s-%d.\n", topic, p.Partition)
		}
	}
	return nil
}

func (f *consumeFlags) wants(partition int32) bool {
	return len(f.partitions) == 0 || slices.Contains(f.partitions, partition)
}

// findEnds returns, for each partition, the range of offsets to read before --exit-at-end ends the command.
func (f *consumeFlags) findEnds(ctx context.Context, cl *kgo.Client, topic string, notes io.Writer) (*remaining, error) {
	left := &remaining{cl: cl, topic: topic, group: f.group, committedOnly: f.committedOnly(), spans: map[int32]*span{}}
	b, err := left.awaitBounds(ctx, f.wants)
	if err != nil {
		return nil, err
	}
	resumed := false
	for _, p := range cli.SortedKeys(b.ends) {
		end := b.ends[p]
		if end.Err != nil || b.starts[p].Err != nil {
			continue
		}
		if mark := b.highWatermarks[p].Offset; end.Offset < mark {
			fmt.Fprintf(notes, "Warning: reading %s-%d stops at offset %d, where a transaction is open. The log ends at %d.\n", topic, p, end.Offset, mark)
		}
		start := b.starts[p].Offset
		from := f.startOffset(start, end.Offset)
		if at, ok := b.committed.Lookup(topic, p); ok && at.At >= start { // if the committed offset is below the log start, --offset applies instead
			from, resumed = at.At, true
		}
		if from < end.Offset {
			left.spans[p] = &span{next: from, end: end.Offset}
		}
	}
	if f.startsAtEnd() && !resumed {
		fmt.Fprintf(notes, "Started at the end of %s, so there is nothing to read. Use -o start to read from the beginning.\n", topic)
	}
	return left, nil
}

// startOffset resolves --offset for a log with the given start and end offsets.
func (f *consumeFlags) startOffset(start, end int64) int64 {
	n, err := strconv.ParseInt(f.offset, 10, 64)
	switch {
	case f.fromBeginning || err != nil && !f.startsAtEnd():
		return start
	case err != nil:
		return end
	case strings.HasPrefix(f.offset, "-"):
		return max(start, end+n)
	}
	return max(start, n)
}
