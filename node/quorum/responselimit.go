package quorum

import (
	"cmp"
	"time"

	"seedlog/clock/task"
)

const (
	// responseMinBytes is the size at which a responseLimit stops shrinking. A leader sends at least one whole
	// batch whatever the limit.
	responseMinBytes     = 512
	responseDefaultBytes = 1 << 20
)

// responseLimit adapts how many bytes a follower asks the leader for. A response that takes longer than the
// fetch timeout is abandoned, so a fixed limit would keep a follower on a slow link from ever catching up. The
// zero value asks for the configured maximum.
type responseLimit struct {
	halvings    int
	outstanding bool // the last request has no response yet
}

// next returns the byte limit for the next request. If the previous request got no response, the limit first
// shrinks to an eighth, but stops at about responseMinBytes.
func (l *responseLimit) next(most int32) int32 {
	for n := 0; l.outstanding && n < 3 && most>>l.halvings > responseMinBytes; n++ {
		l.halvings++
	}
	l.outstanding = true
	return most >> l.halvings
}

// responded notes a response. If it took at most a quarter of the timeout, the limit doubles, up to the
// maximum.
func (l *responseLimit) responded(took, timeout time.Duration) {
	l.outstanding = false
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
