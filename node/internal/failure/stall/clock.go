// Package stall keeps a node's own stalls out of the timers that judge whether others are alive.
//
// A task that waits for a slow disk, or whose process is paused, hears from nobody. A peer whose
// request waits for that task sends no further one. Neither says anything about the peer, so
// sessions and similar timeouts run on a [Clock] that stops during the stall.
package stall

import (
	"time"

	"seedlog/clock"
)

// limitMax is the most that one stall counts.
const limitMax = 500 * time.Millisecond

// Clock is the monotonic time of one task without its stalls. It stops when the task has made no
// progress for a limit, and runs on from there with the next progress. Ordinary load therefore
// does not slow it, and no load stops it for good.
//
// Arguments named real are the host's monotonic time. All others are times of this clock.
type Clock struct {
	limit   time.Duration
	lost    time.Duration // the sum of the stalls that have ended
	stopsAt clock.Instant // real
}

// NewClock returns a clock that starts at the real time, for timers of about the given timeout.
func NewClock(real clock.Instant, timeout time.Duration) Clock {
	limit := min(max(timeout/4, time.Millisecond), limitMax)
	return Clock{limit: limit, stopsAt: real.Add(limit)}
}

// At converts a real time. One from before the last stall converts to a time that is too early.
func (c *Clock) At(real clock.Instant) clock.Instant { return min(real, c.stopsAt).Add(-c.lost) }

// Progress notes that the task is able to serve, and returns the time.
func (c *Clock) Progress(real clock.Instant) clock.Instant {
	c.lost += max(real.Sub(c.stopsAt), 0)
	c.stopsAt = real.Add(c.limit)
	return c.At(real)
}

// Idle notes that the task has nothing to do before the deadline, and returns the real time at which
// it must wake and call Progress. A long wait ends halfway: only waking late shows that the process
// was paused, and the other half is then left to read what arrived during the pause.
func (c *Clock) Idle(real, deadline clock.Instant) (wake clock.Instant) {
	now := c.Progress(real)
	if deadline == clock.Never {
		c.stopsAt = clock.Never
		return clock.Never
	}
	wait := max(deadline, now).Sub(now)
	if wait > c.limit {
		wait /= 2
	}
	wake = real.Add(wait)
	c.stopsAt = wake.Add(c.limit / 2)
	return wake
}

// Reaches returns the real time at which the clock reaches a deadline without further progress, or
// Never if it stops first.
func (c *Clock) Reaches(deadline clock.Instant) (real clock.Instant) {
	if real = deadline.Add(c.lost); real > c.stopsAt {
		return clock.Never
	}
	return real
}
