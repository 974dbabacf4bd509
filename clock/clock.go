// Package clock defines the interface through which the broker reads the time.
//
// A broker needs two kinds of time. Monotonic instants never go back, and are used for deadlines and
// durations. The wall clock may jump either way, and is used for record timestamps. Code without I/O takes
// both as arguments; code that waits reads them from a real or simulated [Clock].
package clock

import "time"

// Instant is a monotonic time in nanoseconds since an arbitrary origin, which changes when the process
// restarts. Only differences and comparisons are meaningful.
type Instant int64

// Never is a deadline that never expires.
const Never Instant = 1<<63 - 1

// Add returns i moved by d, saturating at [Never], so that an enormous configured
// time-out means "never" and not "long ago".
func (i Instant) Add(d time.Duration) Instant {
	if i == Never {
		return Never
	}
	s := i + Instant(d)
	if d > 0 && s < i {
		return Never
	}
	return s
}

// Sub returns the time from j to i.
func (i Instant) Sub(j Instant) time.Duration { return time.Duration(i - j) }

// Clock tells the time of one host.
type Clock interface {
	// Now is the monotonic time.
	Now() Instant
	// UnixMilli is the wall clock in milliseconds since 1970. It may jump.
	UnixMilli() int64
}
