package main

import (
	"cmp"
	"errors"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog-interop/gen"
)

// atSource returns the options that point a client at -source, if that flag is set.
func (o *options) atSource() *options {
	source := *o
	source.brokers = cmp.Or(o.source, o.brokers)
	return &source
}

func (o *options) endOffsets(cl *kgo.Client) (ends kadm.ListedOffsets) {
	retry(func() (err error) {
		if ends, err = kadm.NewClient(cl).ListEndOffsets(o.ctx, o.topic); err != nil {
			return err
		}
		return ends.Error()
	})
	return ends
}

// copyBacklog measures how long a mirror takes to catch up. It sends SIGCONT to the stopped process -victim,
// and waits until the topic has as many records as it has in the -source cluster.
func copyBacklog(o *options) result {
	if o.victim <= 0 || o.source == "" {
		gen.Fatal(errors.New("copy needs -victim and -source"))
	}
	records := func(cl *kgo.Client) (sum int64) {
		o.endOffsets(cl).Each(func(end kadm.ListedOffset) { sum += end.Offset })
		return sum
	}
	want := records(o.atSource().client())
	destination := o.client()
	return o.once(func() {
		gen.Fatal(syscall.Kill(o.victim, syscall.SIGCONT))
		for records(destination) < want {
			time.Sleep(20 * time.Millisecond)
		}
	})
}
