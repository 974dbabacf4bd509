package quorum

// This file fits the transfers of the metadata log and of snapshots to a slow link.

import (
	"cmp"
	"time"

	"seedlog/clock/task"
	"seedlog/node/raft"
)

const (
	// responseMinBytes is the size at which a responseLimit stops shrinking. A leader sends at least one whole
	// batch whatever the limit.
	responseMinBytes     = 512
	responseDefaultBytes = 1 << 20
)

// responseLimit adapts how many bytes a follower asks the leader for. The leader hears nothing from a follower
// while a response is under way, and resigns if a majority is silent for too long. So responses on a slow link must be
// small. The zero value asks for the configured maximum.
type responseLimit struct {
	halvings int
	overdue  bool // the last request has had no response within the timeout
}

// next returns the byte limit for the next request. If the previous request got no response in time, the limit
// first shrinks to an eighth, but stops at about responseMinBytes.
func (l *responseLimit) next(most int32) int32 {
	for n := 0; l.overdue && n < 3 && most>>l.halvings > responseMinBytes; n++ {
		l.halvings++
	}
	l.overdue = true
	return most >> l.halvings
}

// responded notes a response. If it took at most a quarter of the timeout, the limit doubles, up to the
// maximum.
func (l *responseLimit) responded(took, timeout time.Duration) {
	l.overdue = took > timeout
	if took <= timeout/4 {
		l.halvings = max(l.halvings-1, 0)
	}
}

// sharedLimit is a responseLimit with a lock. It needs one because the task of an abandoned request may still
// be running when another task sends the next request.
type sharedLimit struct {
	maxBytes int32
	timeout  time.Duration

	mu    task.Mutex // guards limit
	limit responseLimit
}

func newSharedLimit(rt task.Runtime, cfg *Config, maxBytes int32) *sharedLimit {
	s := &sharedLimit{maxBytes: cmp.Or(maxBytes, responseDefaultBytes), timeout: min(cfg.RequestTimeout, cfg.FetchTimeout)}
	s.mu.Init(rt, lockClass)
	return s
}

func (s *sharedLimit) next() int32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.limit.next(s.maxBytes)
}

func (s *sharedLimit) responded(took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limit.responded(took, s.timeout)
}

// reportProgress returns a callback for peer.Client.AllowSlowTransfers, which tells the Raft loop that the response to
// the request seq is arriving. It posts at most eight events in each timeout, so that a fast transfer costs the loop nothing.
func reportProgress(t *task.T, to *inbox, seq uint64, timeout time.Duration) func(*task.T) {
	last := t.Now()
	return func(t *task.T) {
		if now := t.Now(); now.Sub(last) >= timeout/8 {
			last = now
			to.post(inbound{event: raft.ResponseArriving{Seq: seq}})
		}
	}
}
