package mirrors

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/node/mirror"
)

const pollInterval = 300 * time.Millisecond

type promoteFlags struct {
	selection
	force   bool
	timeout time.Duration
}

func promoteCommand() *cobra.Command {
	var f promoteFlags
	c := &cobra.Command{
		Use:   "promote [TOPIC...]",
		Short: "Make mirrors writable, which ends the copying for good",
		Long: `Make mirrors writable, which ends the copying for good.

Stop the topics' producers and consumers on the source first. The command waits until all records and group
offsets are copied, no transaction is open, and the source has been quiet for a few seconds. Each topic is
promoted as soon as it is ready. If you interrupt the command, the other topics keep copying.

--force needs no source. It gives up the records that were not copied, and aborts and lists open transactions.`,
		Example: `  seedlog mirror promote orders payments
  seedlog mirror promote --source primary --force`,
		RunE: func(c *cobra.Command, args []string) error {
			if err := f.parseRequired(c, args); err != nil {
				return err
			}
			if f.timeout < 0 {
				return cli.Usagef("--timeout must not be negative")
			}
			return f.Connect(c, func(ctx context.Context, cl *kgo.Client) error { return f.run(ctx, c, cl) })
		},
	}
	f.register(c)
	c.Flags().BoolVar(&f.force, "force", false, "promote without the source, even if records are lost")
	c.Flags().DurationVar(&f.timeout, "timeout", 0, "stop waiting after this long; 0 is never")
	return c
}

func (f *promoteFlags) run(ctx context.Context, c *cobra.Command, cl *kgo.Client) error {
	before, err := f.status(ctx, cl)
	switch err = errors.Join(err, topicErrors(before.Topics)); {
	case ctx.Err() != nil:
		return fmt.Errorf("%w: nothing was promoted", cli.ErrInterrupted)
	case err != nil:
		return fmt.Errorf("nothing was promoted: %w", err)
	case len(before.Topics) == 0:
		return errNoMatch
	}
	f.warn(c, before)
	if f.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, f.timeout)
		defer cancel()
	}
	if f.pattern != "" && !f.force {
		f.warnUnmirrored(ctx, c, cl, before.Topics)
	}
	p := &promotion{session: cli.NewSession(cl, c.ErrOrStderr()), force: f.force, waiting: before.Topics}
	err = p.await(ctx, newProgress(c.ErrOrStderr(), len(before.Topics)))
	var text strings.Builder
	for _, t := range p.ended {
		if t.Error == nil {
			fmt.Fprintln(&text, strings.Join(append([]string{"Promoted topic " + t.Name + "."}, abortedLines(t)...), "\n"))
		}
	}
	all := slices.Concat(p.ended, p.waiting)
	slices.SortFunc(all, func(a, b mirror.Topic) int { return strings.Compare(a.Name, b.Name) })
	return errors.Join(err, topicErrors(p.ended), f.Print(c, result{all}, "%s", &text))
}

// warn prints what the promoted topics will lack, as far as the cluster knows.
func (f *promoteFlags) warn(c *cobra.Command, before mirror.Response) {
	for _, line := range problemLines(before.Problems) {
		c.PrintErrln(line)
	}
	var unknown []string
	for _, t := range before.Topics {
		if !f.force || promotionBegun(t) {
			continue
		}
		if lag := lastKnownLag(t); lag > 0 {
			c.PrintErrf("Warning: %s lacks %d offsets that the source had in its last response.\n", t.Name, lag)
		}
		if slices.ContainsFunc(t.Partitions, func(p mirror.Partition) bool { return p.Lag() < 0 }) {
			unknown = append(unknown, t.Name)
		}
	}
	if len(unknown) > 0 {
		c.PrintErrf("Warning: %s may lack records, because the source's end offsets are unknown.\n", cli.SomeNames(unknown))
	}
}

// warnUnmirrored names the topics that match --pattern in the sources of the selected mirrors, but have no mirror.
func (f *promoteFlags) warnUnmirrored(ctx context.Context, c *cobra.Command, cl *kgo.Client, selected []mirror.Topic) {
	bySource := map[string][]string{}
	for _, t := range selected {
		bySource[t.Source] = append(bySource[t.Source], t.Name)
	}
	for _, source := range cli.SortedKeys(bySource) {
		r, err := send(ctx, cli.Bootstrap(cl), mirror.Request{Action: mirror.Match, Source: source, Pattern: f.pattern})
		missing := slices.DeleteFunc(namesOf(r.Topics), func(name string) bool { return slices.Contains(bySource[source], name) })
		if err != nil {
			c.PrintErrf("Warning: cannot check source %s for matching topics without a mirror: %v\n", source, err)
		} else if len(missing) > 0 {
			c.PrintErrf("Warning: source %s has matching topics without a mirror: %s\n", source, cli.Cell(cli.SomeNames(missing)))
		}
	}
}

func lastKnownLag(t mirror.Topic) (sum int64) {
	for _, p := range t.Partitions {
		sum += max(p.Lag(), 0)
	}
	return sum
}

// promotion repeats the Promote request until every topic is promoted or refused. The requests go to one broker,
// because that broker measures for how long the source has been quiet.
type promotion struct {
	session        *cli.Session
	force          bool
	waiting, ended []mirror.Topic
}

func (p *promotion) await(ctx context.Context, progress *progress) error {
	defer progress.clear()
	for {
		if err := p.session.Retry(ctx, func() error { return p.poll(ctx) }); err != nil {
			return p.unfinished(ctx, err)
		}
		if progress.show(p.waiting); len(p.waiting) == 0 {
			return nil
		}
		if !cli.Sleep(ctx, pollInterval) {
			return p.unfinished(ctx, ctx.Err())
		}
	}
}

// poll asks once for the promotion of the waiting topics. It returns the last transient error of a topic, so that
// the session retries on another broker.
func (p *promotion) poll(ctx context.Context) error {
	r, err := send(ctx, p.session, mirror.Request{Action: mirror.Promote, Topics: namesOf(p.waiting), Force: p.force})
	for _, t := range r.Topics {
		switch i := slices.IndexFunc(p.waiting, func(w mirror.Topic) bool { return w.Name == t.Name }); {
		case i < 0:
			return fmt.Errorf("the broker responded for %q, which the request did not name", t.Name)
		case t.Error != nil && transient(t.Error):
			err = topicErrors([]mirror.Topic{t})
		case t.Error != nil || t.Done():
			p.ended, p.waiting = append(p.ended, t), slices.Delete(p.waiting, i, i+1)
		default:
			p.waiting[i] = t
		}
	}
	return err
}

// transient reports whether err is worth retrying. It is false for an unknown topic: Kafka counts those errors
// as retriable, but here they mean that the mirror was deleted.
func transient(err error) bool {
	return kerr.IsRetriable(err) && !errors.Is(err, kerr.UnknownTopicOrPartition) && !errors.Is(err, kerr.UnknownTopicID)
}

// unfinished returns the error of a command that ends while topics still wait.
func (p *promotion) unfinished(ctx context.Context, cause error) error {
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		cause = errors.New("--timeout has passed")
	case ctx.Err() != nil:
		cause = cli.ErrInterrupted
	}
	return fmt.Errorf("%w\nStill waiting for %s%s\nA promotion that has begun finishes by itself. For the others, run the command again", cause, cli.SomeNames(namesOf(p.waiting)), obstacle(p.waiting))
}
