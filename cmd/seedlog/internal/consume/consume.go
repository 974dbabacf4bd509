// Package consume holds the command `seedlog consume`, which prints the records of topics.
package consume

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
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
	topic, group, layout     string
	offset, until            string
	partitions               []int32
	max                      int64
	fromBeginning, exitAtEnd bool
	isolation, shareGroup    string
	timeoutMs                uint32
	registry                 schemas.Flag
	filter                   filter

	from, to position // parsed from offset and until
}

// Command returns `seedlog consume`.
func Command() *cobra.Command {
	var f consumeFlags
	c := &cobra.Command{
		Use:   "consume TOPIC...",
		Short: "Print records",
		Example: `  seedlog consume orders -o start -e
  seedlog consume orders -g billing -f '%t %p %o %k %v\n'
  seedlog consume orders invoices -o 1h --until 15m --key customer-7
  seedlog consume jobs --share-group workers
  seedlog consume orders --schema-registry http://127.0.0.1:8081`,
		RunE: func(c *cobra.Command, args []string) error {
			topics, err := cli.TopicArgs(args, f.topic)
			if err != nil {
				return err
			}
			return cli.Explain(f.run(c, topics), f.Brokers)
		},
	}
	f.Register(c)
	f.registry.Register(c)
	cli.TopicFlag(c, &f.topic)
	c.Flags().StringVarP(&f.group, "group", "g", "", "read as a member of this group and commit")
	c.Flags().StringVar(&f.shareGroup, "share-group", "", "read as a member of this share group and accept what is printed")
	c.Flags().StringVarP(&f.layout, "output", "f", "%v\n", "layout of a record: %t topic, %p partition, %o offset, %k key, %v value, %h{...} headers, %d timestamp")
	c.Flags().StringVarP(&f.offset, "offset", "o", "end", "where to start: start, end, an offset, -N for N before the end, an age (15m, 1d) or a time (2026-01-31T12:00:00Z)")
	c.Flags().StringVar(&f.until, "until", "", "where to stop, written like --offset; the record there is not printed")
	c.Flags().StringArrayVarP(&f.filter.keys, "key", "k", nil, "only records with this key; may be repeated for several keys")
	c.Flags().StringArrayVarP(&f.filter.headers, "header", "H", nil, "only records with this header, name or name=value; may be repeated, and all must match")
	c.Flags().Int32SliceVarP(&f.partitions, "partition", "p", nil, "only these partitions")
	c.Flags().Int64VarP(&f.max, "num", "n", 0, "stop after this many records")
	c.Flags().Int64Var(&f.max, "max-messages", 0, "the same as -n")
	c.Flags().BoolVar(&f.fromBeginning, "from-beginning", false, "the same as -o start")
	c.Flags().BoolVarP(&f.exitAtEnd, "exit-at-end", "e", false, "stop at the offsets where the log ended when the command started")
	c.Flags().StringVar(&f.isolation, "isolation-level", "read_uncommitted", "read_committed hides open and aborted transactions")
	c.Flags().Uint32Var(&f.timeoutMs, "timeout-ms", 0, "stop when no record arrives for this long; 0 is never")
	return c
}

// parse checks the flags that select records, and sets f.from and f.to.
func (f *consumeFlags) parse(c *cobra.Command) (err error) {
	now := time.Now()
	if f.fromBeginning {
		f.offset = "start"
	}
	if f.from, err = parsePosition("offset", f.offset, now); err != nil {
		return err
	}
	if f.to, err = parsePosition("until", cmp.Or(f.until, "end"), now); err != nil {
		return err
	}
	f.exitAtEnd = f.exitAtEnd || f.until != ""
	switch {
	case f.from.kind == atTime && f.to.kind == atTime && f.to.time.Before(f.from.time):
		return cli.Usagef("--until %s is before --offset %s", f.until, f.offset)
	case f.group != "" && len(f.partitions) > 0:
		return cli.Usagef("--group and --partition exclude each other: a group assigns the partitions")
	case (f.group != "" || f.shareGroup != "") && !f.filter.empty():
		return cli.Usagef("--key and --header do not work in a group, which would skip the other records for good")
	case f.isolation != "read_uncommitted" && !f.committedOnly():
		return cli.Usagef("--isolation-level is %q: use read_committed or read_uncommitted", f.isolation)
	}
	return f.checkShareFlags(c)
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

func (f *consumeFlags) run(c *cobra.Command, topics []string) error {
	if err := f.parse(c); err != nil {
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
	if cli.IsTerminal(c.OutOrStdout()) {
		out = forTerminal(out)
	}
	admin, err := f.Client(kgo.BrokerMaxReadBytes(cli.ClientMaxBytes))
	if err != nil {
		return err
	}
	defer admin.Close()
	ctx, stop := cli.StreamContext(c)
	defer stop()
	if err := f.check(ctx, admin, topics, c.ErrOrStderr()); err != nil {
		return err
	}
	if f.shareGroup != "" {
		if isOtherGroupType(ctx, admin, f.shareGroup) {
			return fmt.Errorf("group %s is not a share group: use another group ID", f.shareGroup)
		}
		return f.readShared(ctx, topics, out, c)
	}
	var left *remaining
	var skipped error
	if f.exitAtEnd {
		if left, err = f.findEnds(ctx, admin, topics, c.ErrOrStderr()); err != nil {
			return err
		}
		skipped = left.skipped
		if len(left.spans) == 0 {
			return skipped
		}
	} else if f.from.isEnd() && f.group == "" && cli.IsTerminal(c.ErrOrStderr()) {
		c.PrintErrln("Waiting for new records. Use -o start to read from the beginning.")
	}
	cl, err := f.Client(f.options(topics, left)...)
	if err != nil {
		return err
	}
	defer cl.Close()
	err = f.read(ctx, cl, left, out, c)
	if errors.Is(err, syscall.EPIPE) {
		err = nil // the reader, such as head, has closed the pipe
	}
	return errors.Join(err, f.commit(cl), skipped)
}

func (f *consumeFlags) committedOnly() bool { return f.isolation == "read_committed" }

func (f *consumeFlags) options(topics []string, left *remaining) []kgo.Opt {
	// Receive transaction markers although they are not printed. A log often ends with one, and the command must
	// see it to know that it has reached the end.
	opts := []kgo.Opt{kgo.KeepControlRecords(), kgo.FetchIsolationLevel(isolation(f.committedOnly())), kgo.BrokerMaxReadBytes(cli.ClientMaxBytes)}
	start, from := f.from.forClient(), map[string]map[int32]kgo.Offset{}
	add := func(topic string, partition int32, at kgo.Offset) {
		if from[topic] == nil {
			from[topic] = map[int32]kgo.Offset{}
		}
		from[topic][partition] = at
	}
	switch {
	case f.group != "":
		opts = append(opts, kgo.ConsumerGroup(f.group), kgo.AutoCommitMarks())
	case left != nil:
		for p, s := range left.spans {
			add(p.topic, p.partition, kgo.NewOffset().At(s.next))
		}
		start = kgo.NewOffset().AtStart() // the client resets to this offset if retention deletes records that the command has yet to read
	default:
		for _, topic := range topics {
			for _, p := range f.partitions {
				add(topic, p, start)
			}
		}
	}
	opts = append(opts, kgo.ConsumeResetOffset(start))
	if len(from) == 0 {
		return append(opts, kgo.ConsumeTopics(topics...))
	}
	return append(opts, kgo.ConsumePartitions(from))
}

// stallCheckEvery is how often the command checks for --timeout-ms and for stalled partitions.
const stallCheckEvery = 500 * time.Millisecond

// read prints records until the record limit, --timeout-ms or --exit-at-end stops it. `left` holds the offsets
// that remain to be read, and is nil without --exit-at-end.
func (f *consumeFlags) read(ctx context.Context, cl *kgo.Client, left *remaining, layout printer, c *cobra.Command) error {
	w := bufio.NewWriterSize(c.OutOrStdout(), 64<<10)
	var waited, idle time.Duration // time spent waiting for records: since the last stall check, and since the last record
	var printed, filtered int64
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
			switch {
			case r.Attrs.IsControl():
			case !f.filter.matches(r):
				filtered++
			default:
				_, _ = w.Write(layout(w.AvailableBuffer(), r)) // a write error is reported by the later Flush
				printed++
			}
			done = append(done, r)
		}
		if err := w.Flush(); err != nil {
			return err
		}
		f.markDone(cl, done)
		if left != nil {
			left.pauseFinished(cl)
		}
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
	if printed == 0 {
		c.PrintErrln(f.whyNothing(filtered, more()))
	}
	return nil
}

// whyNothing explains why read printed no record.
func (f *consumeFlags) whyNothing(filtered int64, timedOut bool) string {
	switch {
	case filtered > 0:
		return fmt.Sprintf("No record matches --key and --header. Records read: %d.", filtered)
	case timedOut && f.from.isEnd() && f.shareGroup == "":
		return fmt.Sprintf("No new record arrived within %d ms. Use -o start to read from the beginning.", f.timeoutMs)
	case timedOut:
		return fmt.Sprintf("No record arrived within %d ms.", f.timeoutMs)
	case f.to.kind == atTime:
		return fmt.Sprintf("There is no record to read before %s.", f.to.time.UTC().Format(time.RFC3339))
	}
	return "The offsets in this range hold no record to print: they may be transaction markers, aborted, compacted away, or read by another member."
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

// check verifies that the topics and partitions exist. The client would otherwise wait for them silently.
func (f *consumeFlags) check(ctx context.Context, cl *kgo.Client, names []string, notes io.Writer) error {
	topics, err := listTopics(ctx, cl, names)
	if err != nil {
		return err
	}
	for _, topic := range names {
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
	}
	return nil
}

// listTopics returns the metadata of the named topics, or the error of the first one that has an error.
func listTopics(ctx context.Context, cl *kgo.Client, names []string) (kadm.TopicDetails, error) {
	topics, err := kadm.NewClient(cl).ListTopicsWithInternal(ctx, names...)
	for _, t := range topics.Sorted() {
		if t.Err != nil {
			return nil, fmt.Errorf("%s: %w", t.Topic, t.Err)
		}
	}
	return topics, err
}

func (f *consumeFlags) wants(partition int32) bool {
	return len(f.partitions) == 0 || slices.Contains(f.partitions, partition)
}
