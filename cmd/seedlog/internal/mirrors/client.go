package mirrors

// This file has what other commands need to drive mirrors.

import (
	"cmp"
	"context"
	"io"
	"regexp"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/seedlog/internal/cli"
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

// Promote makes planned promotions, and prints their progress and findings. pauseMs is mirror.Request.CleanupPauseMs.
// The caller needs complete copies, so the errors do not advise forcing the promotion.
func Promote(ctx context.Context, cl *kgo.Client, topics []string, pauseMs int64, out io.Writer) error {
	p := &promotion{session: cli.NewSession(cl, out), request: mirror.Request{Action: mirror.Promote, CleanupPauseMs: pauseMs}, warned: map[[2]string]bool{}}
	p.session.Timeout = workMax + cli.RequestTimeout
	for _, name := range topics {
		p.waiting = append(p.waiting, mirror.Topic{Name: name})
	}

	err := p.await(ctx, newProgress(out, len(topics)))
	for _, t := range p.ended {
		if t.Error != nil {
			t.Error.Message = adviceToForce.ReplaceAllString(t.Error.Message, "")
		}
	}
	return cmp.Or(err, topicErrors(p.ended))
}

// adviceToForce matches the last clause of a broker's error, if that clause advises a forced promotion.
var adviceToForce = regexp.MustCompile(`: [^:]*force (the|its) promotion[^:]*$`)
