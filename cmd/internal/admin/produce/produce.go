// Package produce holds the command `seedlog produce`, which writes standard input to a topic.
package produce

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/cli"
	"seedlog/cmd/internal/collector"
)

type produceFlags struct {
	cli.ProducerFlags
	inputFlags
	encoder        recordEncoder
	topic, key     string
	headers, files []string
	inputFormat    string
	keepPartition  bool
	allowExpired   bool
	partition      int32
	quiet          bool
	timeout        time.Duration
}

// Command returns `seedlog produce`.
func Command() *cobra.Command {
	var f produceFlags
	c := &cobra.Command{
		Use:   "produce TOPIC",
		Short: "Write one record for each line of standard input or of files",
		Long: `Write one record for each line of standard input or of files.

The command prints each record's partition and offset. On a terminal it prints only the first ten and a sum,
unless you type the records.

After Ctrl-C or SIGTERM, it waits up to 5 seconds for records in flight. Then, and after --timeout, it reports
how many records were written and how many are unconfirmed.`,
		Example: `  echo hello | seedlog produce orders
  printf 'k1\tv1\n' | seedlog produce orders -f '%k\t%v\n'
  seedlog produce orders --file saved.json --input-format json`,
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
	cli.TopicFlag(c, &f.topic)
	f.encoder.register(c)
	c.Flags().StringVarP(&f.key, "key", "k", "", "the key of every record")
	c.Flags().StringVarP(&f.layout, "input", "f", "%v\n", "layout of the input: %k key, %v value, and literal text")
	c.Flags().StringArrayVar(&f.files, "file", nil, "read this file instead of standard input; may be repeated")
	c.Flags().StringVar(&f.inputFormat, "input-format", "text", "text, as -f describes it, or json, as consume --format json writes it")
	c.Flags().BoolVar(&f.keepPartition, "keep-partition", false, "with JSON input or %p, write each record to the partition that it names")
	c.Flags().BoolVar(&f.allowExpired, "allow-expired", false, "write records even if their timestamps are older than the topic's retention.ms")
	c.Flags().BoolVar(&f.keepBOM, "keep-bom", false, "treat a byte order mark as data, and do not convert UTF-16")
	c.Flags().StringArrayVarP(&f.headers, "header", "H", nil, "a header of every record, key=value; may be repeated")
	c.Flags().Int32VarP(&f.partition, "partition", "p", -1, "the partition; -1 chooses by key")
	c.Flags().BoolVarP(&f.quiet, "quiet", "q", false, "do not print each record's partition and offset")
	c.Flags().BoolVar(&f.ignoreError, "ignore-error", false, "write a line that does not match -f as a value without a key")
	c.Flags().BoolVar(&f.keepCR, "keep-cr", false, "keep the CR of a line that ends in CR LF")
	c.Flags().StringVar(&f.nullMarker, "null-marker", "", "a key or value with this text is null, as for a tombstone")
	c.Flags().DurationVar(&f.timeout, "timeout", 2*time.Minute, "fail if records wait and none is acknowledged for this long")
	return c
}

// checkInputFormat sets f.fromJSON, and rejects the flags that do not apply to the format.
func (f *produceFlags) checkInputFormat(c *cobra.Command) error {
	f.fromJSON = f.inputFormat == "json"
	verbs, _ := splitLayout(f.layout)
	namesPartition := strings.Contains(verbs, "p")
	switch {
	case !f.fromJSON && f.inputFormat != "text":
		return cli.Usagef("--input-format is %q: use text or json", f.inputFormat)
	case f.keepPartition && ((!f.fromJSON && !namesPartition) || f.partition >= 0):
		return cli.Usagef("--keep-partition needs --input-format json or %%p in -f, and excludes --partition")
	case namesPartition && !f.keepPartition:
		c.PrintErrln("Warning: the partition that -f reads is ignored without --keep-partition.")
	}
	if strings.Count(verbs, "k") > 1 || strings.Count(verbs, "v") > 1 {
		c.PrintErrln("Warning: -f reads the key or the value more than once, and only the last one is written.")
	}
	if f.key != "" && (f.fromJSON || strings.Contains(verbs, "k")) {
		c.PrintErrln("Warning: --key replaces any key that the input has.")
	}
	for _, name := range []string{"input", "null-marker", "ignore-error", "schema-registry", "use-schema-registry", "key-subject", "value-subject"} {
		if f.fromJSON && c.Flags().Changed(name) {
			return cli.Usagef("--input-format json and --%s exclude each other", name)
		}
	}
	return nil
}

// checkFiles fails if a file is missing, so that a mistyped name writes no record of the files before it.
func (f *produceFlags) checkFiles() error {
	for _, name := range f.files {
		if info, err := os.Stat(name); err != nil {
			return err
		} else if info.IsDir() {
			return fmt.Errorf("%s is a directory", name)
		}
	}
	return nil
}

func (f *produceFlags) run(c *cobra.Command, topic string) error {
	asJSON, err := f.JSON()
	if err != nil {
		return err
	}
	if err := cmp.Or(f.checkInputFormat(c), f.checkFiles()); err != nil {
		return err
	}
	if err := f.encoder.load(c.Context(), c, &f.ClientFlags, topic); err != nil {
		return err
	}
	opts, err := f.Options(topic)
	if err != nil {
		return err
	}
	if f.partition >= 0 || f.keepPartition {
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	typed := len(f.files) == 0 && cli.IsTerminal(c.InOrStdin())
	p := &producer{produceFlags: f, failed: make(chan error, 1)}
	p.report = newReport(c.OutOrStdout(), asJSON, !typed && cli.IsTerminal(c.OutOrStdout()))
	stdin, err := newInput(c.InOrStdin(), f.inputFlags, c.ErrOrStderr())
	if err != nil {
		return err
	}
	if p.extraHeaders, err = parseHeaders(f.headers); err != nil {
		return err
	}
	collector.Stream.Keep()
	ctx, stop := cli.StreamContext(c)
	defer stop()
	defer cli.ExitIfBlocked(ctx, c.OutOrStdout())()
	if p.sender, err = newSender(ctx, &f.ClientFlags, topic, opts); err != nil {
		return err
	}
	defer p.report.finish() // after the close, until which records can still be acknowledged
	defer p.sender.close()
	read := make(chan error, 1)
	go func() { // in a goroutine, because a read of standard input cannot be cancelled
		if len(f.files) == 0 {
			read <- p.sendAll(ctx, stdin, topic)
		} else {
			read <- p.sendFiles(ctx, topic, c.ErrOrStderr())
		}
	}()
	return p.wait(ctx, read)
}

// drainMax is how long records in flight are waited for after a signal or a failure.
const drainMax = 5 * time.Second

// producer holds the state of a running `seedlog produce`.
type producer struct {
	*produceFlags
	sender       *sender
	extraHeaders []kgo.RecordHeader
	report       *report

	pending, acknowledged atomic.Int64
	stopped               atomic.Bool
	failed                chan error // receives the error of the first record that failed
}

func (p *producer) sendFiles(ctx context.Context, topic string, warnings io.Writer) error {
	for _, name := range p.files {
		file, err := os.Open(name)
		if err != nil {
			return err
		}
		in, err := newInput(file, p.inputFlags, warnings)
		if err == nil {
			in.name = name
			err = p.sendAll(ctx, in, topic)
		}
		file.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

// sendAll sends records until the input ends, a record fails or ctx is cancelled.
func (p *producer) sendAll(ctx context.Context, in *input, topic string) error {
	sendCtx := context.WithoutCancel(ctx)
	rules := p.sender.rulesOf(ctx, topic)
	in.maxLineBytes = max(in.maxLineBytes, 2*rules.maxBytes) // a record written in hexadecimal needs twice its size
	for {
		r, err := in.next()
		number := in.number
		switch {
		case ctx.Err() != nil:
			return cli.ErrInterrupted
		case err == io.EOF || p.stopped.Load():
			return nil
		case err != nil:
			return in.at(number, err)
		case !p.keepPartition:
			r.Partition = p.partition
		case r.Partition < 0:
			return in.at(number, errors.New(`"partition" is missing, which --keep-partition needs`))
		}
		r.Topic = cmp.Or(r.Topic, topic)
		r.Headers = append(r.Headers, p.extraHeaders...)
		if p.key != "" {
			r.Key = []byte(p.key)
		}
		if err := p.encoder.encode(r); err != nil {
			return in.at(number, err)
		}
		if r.Topic != rules.topic {
			rules = p.sender.rulesOf(ctx, r.Topic)
		}
		if err := rules.expiry.check(r); err != nil && !p.allowExpired {
			return in.at(number, err)
		}
		p.pending.Add(1)
		p.sender.send(sendCtx, r, rules.maxBytes, func(r *kgo.Record, err error) {
			defer p.pending.Add(-1)
			if err == nil {
				p.noteAcknowledged(r)
			} else if !p.stopped.Swap(true) {
				p.failed <- in.at(number, explainRefusal(r.Topic, err))
			}
		})
	}
}

// explainRefusal adds a hint to the errors whose usual text misleads. The client library drops the broker's own message.
func explainRefusal(topic string, err error) error {
	switch {
	case errors.Is(err, kerr.InvalidTimestamp), errors.Is(err, kerr.InvalidRecord):
		return fmt.Errorf("this record or a later one in its batch is refused: %w", err)
	case errors.Is(err, kerr.PolicyViolation):
		return fmt.Errorf("%w A mirror is read-only until it is promoted; `%s` shows whether this topic is one", err, cli.Remedy("mirror status", topic))
	}
	return err
}

func (p *producer) noteAcknowledged(r *kgo.Record) {
	p.acknowledged.Add(1)
	if !p.quiet {
		p.report.add(r)
	}
}

// wait blocks until the input has ended and every record has been acknowledged or has failed. It gives up if
// sending stalls, or drainMax after a signal or a failure. The channel `read` delivers the result of sendAll.
func (p *producer) wait(ctx context.Context, read <-chan error) (err error) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	var giveUp <-chan time.Time
	interrupted := ctx.Done()
	seen := int64(0)
	progressAt := time.Now()
	// A failed record is no longer pending, but its error may still be in p.failed. If that record is the last one, the
	// command could succeed without the third condition.
	for read != nil || p.pending.Load() > 0 || len(p.failed) > 0 {
		select {
		case err = <-read:
			read = nil
		case err = <-p.failed:
			read = nil
			giveUp = time.After(drainMax)
		case <-interrupted:
			read = nil
			giveUp = time.After(drainMax)
			err = cmp.Or(err, cli.ErrInterrupted)
			interrupted = nil
		case <-giveUp:
			return p.withCounts(err)
		case now := <-tick.C:
			if n := p.acknowledged.Load(); n > seen || p.pending.Load() == 0 {
				seen = n
				progressAt = now
			} else if p.timeout > 0 && now.Sub(progressAt) > p.timeout {
				return p.withCounts(fmt.Errorf("no acknowledgement within %v: see `%s` and the broker's log", p.timeout, cli.Remedy("cluster health")))
			}
		}
	}
	return p.withCounts(err)
}

func (p *producer) withCounts(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w; records written: %d, unconfirmed: %d", err, p.acknowledged.Load(), p.pending.Load())
}

func parseHeaders(list []string) ([]kgo.RecordHeader, error) {
	var out []kgo.RecordHeader
	for _, kv := range list {
		k, v, ok := strings.Cut(kv, "=")
		if !ok {
			return nil, cli.Usagef("--header %q: write key=value", kv)
		}
		out = append(out, kgo.RecordHeader{Key: k, Value: []byte(v)})
	}
	return out, nil
}
