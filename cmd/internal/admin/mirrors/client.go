package mirrors

// This file has what other commands need to drive mirrors.

import (
	"cmp"
	"context"
	"io"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/backoff"
	"seedlog/cmd/internal/cli"
	"seedlog/node/config"
	"seedlog/node/mirror"
)

// ClientOption returns the option that a client needs for Send and Promote.
func ClientOption() kgo.Opt { return longRequestTimeout }

// Send sends a request. It fails if the whole request does, or if a topic cannot be created.
func Send(ctx context.Context, to kmsg.Requestor, req mirror.Request) error {
	r, err := send(ctx, to, req)
	if req.Action == mirror.Create {
		err = cmp.Or(err, topicErrors(r.Topics))
	}
	return err
}

// Status describes the mirrors of an undelete.
func Status(ctx context.Context, s *cli.Session, topics []string) (r mirror.Response, err error) {
	err = s.Retry(ctx, func() (err error) {
		r, err = send(ctx, s, mirror.Request{Action: mirror.Status, Source: config.BackupSource, Topics: topics})
		return err
	})
	return r, err
}

// AwaitCopies prints the progress of mirrors until each has its source's records, or has a failure that Promote reports.
func AwaitCopies(ctx context.Context, s *cli.Session, topics []string, out io.Writer) error {
	progress := newProgress(out, len(topics))
	defer progress.clear()
	for {
		r, err := Status(ctx, s, topics)
		if err != nil {
			return err
		}

		behind := false
		for i, t := range r.Topics {
			if at := slices.IndexFunc(t.Partitions, catchesUp); at >= 0 && t.State == mirror.Mirroring {
				behind = true
				r.Topics[i].Waiting = cmp.Or(t.Partitions[at].Detail, "records are being copied")
			}
		}
		if !behind {
			return nil
		}

		progress.show(r.Topics)
		if !backoff.Sleep(ctx, pollInterval) {
			return stopCause(ctx)
		}
	}
}

// catchesUp reports whether a partition may lack records, and needs no operator to get them.
func catchesUp(p mirror.Partition) bool {
	if p.Condition == mirror.Copying {
		return p.SourceEnd < 0 || p.HighWatermark < p.SourceEnd
	}
	return slices.Contains([]mirror.Condition{mirror.Connecting, mirror.Stalled, mirror.Queued, mirror.Offline, mirror.Unreachable}, p.Condition)
}

// Promote makes the planned promotions of req, and prints their progress and findings.
// The caller needs complete copies, so the errors do not advise forcing the promotion.
func Promote(ctx context.Context, cl *kgo.Client, req mirror.Request, out io.Writer) error {
	p := &promotion{session: cli.NewSession(cl, out), request: req, warned: map[[2]string]bool{}}
	p.session.Timeout = workMax + cli.RequestTimeout
	for _, name := range req.Topics {
		p.waiting = append(p.waiting, mirror.Topic{Name: name})
	}

	err := p.await(ctx, newProgress(out, len(req.Topics)))
	for _, t := range p.ended {
		if t.Error != nil {
			t.Error.Message = adviceToForce.ReplaceAllString(t.Error.Message, "")
		}
	}
	return cmp.Or(err, topicErrors(p.ended))
}

// adviceToForce matches the last clause of a broker's error, if that clause advises a forced promotion.
var adviceToForce = regexp.MustCompile(`: [^:]*force (the|its) promotion[^:]*$`)
