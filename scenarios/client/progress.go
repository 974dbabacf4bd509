package client

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/history"
)

// Request describes a finished request for Env.OnRequest. The request concerns a partition, a group or a
// transactional id.
type Request struct {
	Key                     kmsg.Key
	Topic, Partition, Group string
	Code                    int16
}

// LastStamp returns the newest event number without advancing it.
func (r *Recorder) LastStamp() history.Stamp { return r.Now() }

// OpsByClient counts the recorded operations of each client.
func (r *Recorder) OpsByClient() map[int]int {
	r.mu.Lock()
	defer r.mu.Unlock()
	ops := make(map[int]int)
	for _, o := range r.h.Sends {
		ops[o.Client]++
	}
	for _, o := range r.h.Polls {
		ops[o.Client]++
	}
	for _, o := range r.topics {
		ops[o.Client]++
	}
	for _, o := range r.offsets {
		ops[o.Client]++
	}
	return ops
}
