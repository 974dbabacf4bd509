// Package console holds the produce and consume commands.
package console

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlog/internal/cli"
)

type produceFlags struct {
	cli.ProducerFlags
	inputFlags
	topic, key string
	headers    []string
	partition  int32
	quiet      bool
	timeout    time.Duration
}

// ProduceCommand returns `seedlog produce`.
func ProduceCommand() *cobra.Command {
	var f produceFlags
	c := &cobra.Command{
		Use:   "produce TOPIC",
		Short: "Write one record for each line of standard input",
		Example: `  echo hello | seedlog produce orders
  printf 'k1\tv1\n' | seedlog produce orders -f '%k\t%v\n'`,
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
	c.Flags().StringVarP(&f.key, "key", "k", "", "the key of every record")
	c.Flags().StringVarP(&f.layout, "input", "f", "%v\n", "layout of the input: %k key, %v value, and literal text")
	c.Flags().StringArrayVarP(&f.headers, "header", "H", nil, "a header of every record, key=value; may be repeated")
	c.Flags().Int32VarP(&f.partition, "partition", "p", -1, "the partition; -1 chooses by key")
	c.Flags().BoolVarP(&f.quiet, "quiet", "q", false, "do not print each record's partition and offset")
	c.Flags().BoolVar(&f.ignoreError, "ignore-error", false, "write a line that does not match -f as a value without a key")
	c.Flags().BoolVar(&f.keepCR, "keep-cr", false, "keep the CR of a line that ends in CR LF")
	c.Flags().StringVar(&f.nullMarker, "null-marker", "", "a key or value with this text is null")
	c.Flags().DurationVar(&f.timeout, "timeout", 2*time.Minute, "fail if records wait and none is acknowledged for this long")
	return c
}

// producedRecord is one line of the output with --format json.
type producedRecord struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

func (f *produceFlags) run(c *cobra.Command, topic string) error {
	asJSON, err := f.JSON()
	if err != nil {
		return err
	}
	opts, err := f.Options(topic)
	if err != nil {
		return err
	}
	if f.partition >= 0 {
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	p := &producer{produceFlags: f, out: c.OutOrStdout(), asJSON: asJSON, failed: make(chan error, 1)}
	if p.in, err = newInput(c.InOrStdin(), f.inputFlags); err != nil {
		return err
	}
	if p.extraHeaders, err = parseHeaders(f.headers); err != nil {
		return err
	}
	ctx, stop := streamContext(c)
	defer stop()
	if p.sender, err = newSender(ctx, &f.ClientFlags, topic, opts); err != nil {
		return err
	}
	defer p.sender.close()
	p.in.maxLineBytes = max(p.in.maxLineBytes, 2*p.sender.limit(ctx, topic)) // a record written in hexadecimal needs twice its size
	read := make(chan error, 1)
	go func() { read <- p.sendAll(ctx, topic) }() // in a goroutine, because a read of standard input cannot be cancelled
	return p.wait(ctx, read)
}

// streamContext returns a context that the first SIGINT or SIGTERM cancels; a second signal ends the process.
// It also ignores SIGPIPE, so that a closed standard output causes a write error and the command can finish
// its work.
func streamContext(c *cobra.Command) (context.Context, context.CancelFunc) {
	signal.Ignore(syscall.SIGPIPE)
	ctx, stop := cli.SignalContext(c.Context())
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

// drainMax is how long records in flight are waited for after a signal or a failure.
const drainMax = 5 * time.Second

// producer holds the state of a running `seedlog produce`.
type producer struct {
	*produceFlags
	in           *input
	sender       *sender
	extraHeaders []kgo.RecordHeader
	out          io.Writer
	asJSON       bool

	pending, acknowledged atomic.Int64
	stopped               atomic.Bool
	failed                chan error // receives the error of the first record that failed
}

// sendAll sends records until the input ends, a record fails or ctx is cancelled.
func (p *producer) sendAll(ctx context.Context, topic string) error {
	sendCtx := context.WithoutCancel(ctx)
	for {
		r, err := p.in.next()
		number := p.in.number
		switch {
		case ctx.Err() != nil:
			return cli.ErrInterrupted
		case err == io.EOF || p.stopped.Load():
			return nil
		case err != nil:
			return p.in.at(number, err)
		}
		r.Topic, r.Partition = cmp.Or(r.Topic, topic), p.partition
		r.Headers = append(r.Headers, p.extraHeaders...)
		if p.key != "" {
			r.Key = []byte(p.key)
		}
		p.pending.Add(1)
		p.sender.send(sendCtx, r, func(r *kgo.Record, err error) {
			defer p.pending.Add(-1)
			if err == nil {
				p.report(r)
			} else if !p.stopped.Swap(true) {
				p.failed <- p.in.at(number, err)
			}
		})
	}
}

func (p *producer) report(r *kgo.Record) {
	p.acknowledged.Add(1)
	switch {
	case p.quiet:
	case p.asJSON:
		_ = json.NewEncoder(p.out).Encode(producedRecord{r.Topic, r.Partition, r.Offset})
	default:
		fmt.Fprintf(p.out, "Produced to partition %d at offset %d.\n", r.Partition, r.Offset)
	}
}

// wait blocks until the input has ended and every record has been acknowledged or has failed. It gives up if
// sending stalls, or drainMax after a signal or a failure. The channel `read` delivers the result of sendAll.
func (p *producer) wait(ctx context.Context, read <-chan error) (err error) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	var giveUp <-chan time.Time
	interrupted, seen, progressAt := ctx.Done(), int64(0), time.Now()
	for read != nil || p.pending.Load() > 0 || len(p.failed) > 0 {
		select {
		case err = <-read:
			read = nil
		case err = <-p.failed:
			read, giveUp = nil, time.After(drainMax)
		case <-interrupted:
			read, giveUp = nil, time.After(drainMax)
			err, interrupted = cmp.Or(err, cli.ErrInterrupted), nil
		case <-giveUp:
			return p.withCounts(err)
		case now := <-tick.C:
			if n := p.acknowledged.Load(); n > seen || p.pending.Load() == 0 {
				seen, progressAt = n, now
			} else if p.timeout > 0 && now.Sub(progressAt) > p.timeout {
				return p.withCounts(fmt.Errorf("no acknowledgement within %v: see `seedlog cluster health` and the broker's log", p.timeout))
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
