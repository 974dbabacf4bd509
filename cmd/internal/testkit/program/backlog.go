package program

import (
	"context"
	"time"

	"seedlog/cmd/internal/backoff"
	"seedlog/cmd/internal/testkit/audit"
)

// AwaitBacklog measures the backlog until it is empty, until it has not shrunk for the given time, or until ctx
// ends. It returns the last measurement. Measuring reads logs, so it takes at most a fifth of the time.
func AwaitBacklog(ctx context.Context, timeout time.Duration, measure func() audit.Backlog) audit.Backlog {
	var least int64
	for until := (time.Time{}); ; {
		began := time.Now()
		backlog := measure()
		size := backlog.MissingKeys + backlog.Uncommitted
		if until.IsZero() || size < least {
			least = size
			until = time.Now().Add(timeout)
		}
		pause := min(max(progressPoll, 4*time.Since(began)), time.Until(until))
		if size == 0 || !began.Before(until) || !backoff.Sleep(ctx, pause) {
			return backlog
		}
	}
}
