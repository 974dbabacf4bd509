// Package consume holds the command `seedlog consume`, which prints the records of topics.
package consume

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/cli"
	"seedlog/cmd/internal/collector"
	"seedlog/cmd/internal/registry/serde"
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
	registry                 serde.Flag
	filter                   filter

	from, to   position // parsed from offset and until
	hasTimeout bool     // --timeout-ms is given, even as 0
}

// Command returns `seedlog consume`.
func Command() *cobra.Command {
	var f consumeFlags
	c := &cobra.Command{
		Use:   "consume TOPIC...",
		Short: "Print records",
		Long: `Print records. By default the command waits for new ones, until you press Ctrl-C.

Positions apply to each partition. A time means the partition's first record whose timestamp is that time
or later. If timestamps are out of order, older records can follow that one. --until stops at the log end
at the latest, unless its time is in the future.

Records of aborted transactions are hidden, and those of open ones wait for their commit. A share group
follows its own share.isolation.level instead.

In a group, --offset applies only to partitions without a committed offset. --key and --header compare
the stored bytes, and do not work in a group.`,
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
	f.registry.RegisterUse(c)
	cli.TopicFlag(c, &f.topic)
	c.Flags().StringVarP(&f.group, "group", "g", "", "read as a member of this group and commit")
	c.Flags().StringVar(&f.shareGroup, "share-group", "", "read as a member of this share group and accept what is printed")
	c.Flags().StringVarP(&f.layout, "output", "f", "%v\n",
		"layout of a record: %t topic, %p partition, %o offset, %k key, %v value, %h{...} headers, %d timestamp")
	c.Flags().StringVarP(&f.offset, "offset", "o", "end",
		"where to start: start, end, an offset, -N for N before the end, an age (15m, 1d) or a time (2026-01-31T12:00:00Z)")
	c.Flags().StringVar(&f.until, "until", "", "where to stop, written like --offset; the record there is not printed")
	c.Flags().StringArrayVarP(&f.filter.keys, "key", "k", nil, "only records with this key; may be repeated for several keys")
	c.Flags().StringArrayVarP(&f.filter.headers, "header", "H", nil, "only records with this header, name or name=value; may be repeated, and all must match")
	c.Flags().Int32SliceVarP(&f.partitions, "partition", "p", nil, "only these partitions")
	c.Flags().Int64VarP(&f.max, "num", "n", 0, "stop after this many records")
	c.Flags().Int64Var(&f.max, "max-messages", 0, "the same as -n")
	c.Flags().BoolVar(&f.fromBeginning, "from-beginning", false, "the same as -o start; it overrides -o")
	c.Flags().BoolVarP(&f.exitAtEnd, "exit-at-end", "e", false, "stop where the log ended when the command started, or before an open transaction")
	c.Flags().StringVar(&f.isolation, "isolation-level", "read_committed", "read_uncommitted also prints the records of open and aborted transactions")
	c.Flags().Uint32Var(&f.timeoutMs, "timeout-ms", 0, "stop when no record arrives for this long, and fail if some are unread; 0 is never")
	return c
}

// parse checks the flags that select records, and sets f.from and f.to.
func (f *consumeFlags) parse(c *cobra.Command) (err error) {
	now := time.Now()
	f.hasTimeout = c.Flags().Changed("timeout-ms")
	if f.fromBeginning {
		f.startAtBeginning(c)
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

// startAtBeginning lets --from-beginning replace --offset, as when a wrapper script passes one of them.
func (f *consumeFlags) startAtBeginning(c *cobra.Command) {
	given, _ := parsePosition("offset", f.offset, time.Now())
	agrees := given.kind == atStart || (given.kind == atOffset && given.offset == 0)
	if c.Flags().Changed("offset") && !agrees {
		c.PrintErrf("Warning: --offset %s is ignored, because --from-beginning is given.\n", f.offset)
	}
	f.offset = "start"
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
		return decoder.withLayout(layout.AppendRecord, f.layout), nil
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
	} else if registry == nil && f.registry.UseDefault {
		return cli.ErrNoRegistry
	} else if registry != nil {
		decoder = newRecordDecoder(registry, c.ErrOrStderr())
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
	collector.Stream.Keep()
	ctx, stop := cli.StreamContext(c)
	defer stop()
	defer cli.ExitIfBlocked(ctx, c.OutOrStdout())()
	ctx, cancel := cli.UntilClosed(ctx, c.OutOrStdout())
	defer cancel()
	r := &reader{consumeFlags: f, admin: admin, topics: topics, print: out, positions: Positions{},
		out: bufio.NewWriterSize(c.OutOrStdout(), 64<<10), notes: c.ErrOrStderr()}
	if err := f.check(ctx, admin, topics, r.notes); err != nil {
		return f.outcome(ctx, err)
	}
	if f.shareGroup != "" {
		err = r.readShared(ctx)
	} else {
		err = r.readPartitions(ctx)
	}
	return errors.Join(err, decoder.failure())
}

// readPartitions prints records as a plain consumer or as a member of a consumer group.
func (r *reader) readPartitions(ctx context.Context) (err error) {
	if r.exitAtEnd {
		if r.left, err = r.findEnds(ctx, r.admin, r.topics, r.notes); err != nil {
			return r.outcome(ctx, err)
		}
		if len(r.left.spans) == 0 {
			return r.left.incomplete()
		}
	} else if r.from.isEnd() && r.group == "" && cli.IsTerminal(r.notes) {
		fmt.Fprintln(r.notes, "Waiting for new records. Use -o start to read from the beginning.")
	}
	if r.consumer, err = r.Client(r.options(ctx)...); err != nil {
		return err
	}
	defer r.consumer.Close()
	err = r.outcome(ctx, r.read(ctx))
	return errors.Join(err, r.commit(r.consumer), r.left.incomplete())
}

// outcome returns the result of a command that has stopped with err. A closed output is no failure, because its reader,
// such as head, has all that it wants. A signal is the normal way to stop only a command that has no other end.
func (f *consumeFlags) outcome(ctx context.Context, err error) error {
	_, isOutput := errors.AsType[*fs.PathError](err) // a connection to a broker can fail with EPIPE too
	switch {
	case err == nil, isOutput && cli.IsClosedPipe(err), errors.Is(context.Cause(ctx), syscall.EPIPE):
		return nil
	case ctx.Err() == nil || isOutput:
		return err
	case f.exitAtEnd || f.max > 0:
		return fmt.Errorf("%w before all records were printed", cli.ErrInterrupted)
	}
	return nil
}

func (f *consumeFlags) committedOnly() bool { return f.isolation == "read_committed" }

// options returns the options of the consuming client.
func (r *reader) options(ctx context.Context) []kgo.Opt {
	// Receive transaction markers although they are not printed. A log often ends with one, and the command must
	// see it to know that it has reached the end.
	opts := []kgo.Opt{
		kgo.KeepControlRecords(), kgo.FetchIsolationLevel(isolation(r.committedOnly())), kgo.BrokerMaxReadBytes(cli.ClientMaxBytes), kgo.WithHooks(r),
		kgo.WithDecompressor(cli.HeaderLimiter{Decompressor: kgo.DefaultDecompressor()}),
	}
	if r.group != "" {
		return append(opts, r.groupOptions(ctx)...)
	}

	start := r.from.forClient()
	from := map[string]map[int32]kgo.Offset{}
	for _, topic := range r.topics {
		from[topic] = map[int32]kgo.Offset{}
	}
	switch {
	case r.left != nil:
		for p, s := range r.left.spans {
			from[p.topic][p.partition] = kgo.NewOffset().At(s.next)
		}
		maps.DeleteFunc(from, func(_ string, partitions map[int32]kgo.Offset) bool { return len(partitions) == 0 })
		start = kgo.NewOffset().AtStart() // the client resets to this offset if retention deletes records that the command has yet to read
	case len(r.partitions) > 0:
		for _, topic := range r.topics {
			for _, p := range r.partitions {
				from[topic][p] = start
			}
		}
	default:
		return append(opts, kgo.ConsumeResetOffset(start), kgo.ConsumeTopics(r.topics...))
	}
	return append(opts, kgo.ConsumeResetOffset(start), kgo.ConsumePartitions(from))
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

	if err := cli.CheckOffset(ctx, cl, topics, f.to.offset); err != nil {
		return fmt.Errorf("--until: %w", err)
	}
	return cli.CheckOffset(ctx, cl, topics, f.from.offset)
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
