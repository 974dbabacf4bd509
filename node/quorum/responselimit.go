package quorum

import (
	"cmp"
	"time"
)

const (
	// responseMinBytes is where the halving stops. A leader always sends one whole batch.
	responseMinBytes     = 512
	responseDefaultBytes = 1 << 20
)

// responseLimit is how many bytes a follower asks the leader for. A response that takes longer than
// the fetch timeout is abandoned, so a fixed limit would keep a follower on a slow link from ever
// catching up. The zero value asks for the most.
type responseLimit struct {
	halvings   int
	unanswered bool // the last request has no response yet
}

// ask returns the limit of the next request. It is an eighth of the last one if that got no response.
func (l *responseLimit) ask(most int32) int32 {
	for n := 0; l.unanswered && n < 3 && most>>l.halvings > responseMinBytes; n++ {
		l.halvings++
	}
	l.unanswered = true
	return most >> l.halvings
}

// answered doubles the limit if the response used at most a quarter of the timeout.
func (l *responseLimit) answered(took, timeout time.Duration) {
	if l.unanswered = false; took <= timeout/4 {
		l.halvings = max(l.halvings-1, 0)
	}
}

func (h *Host) nextLimit(l *responseLimit, most int32) int32 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return l.ask(cmp.Or(most, responseDefaultBytes))
}

func (h *Host) noteResponse(l *responseLimit, took time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	l.answered(took, min(h.cfg.RequestTimeout, h.cfg.FetchTimeout))
}
