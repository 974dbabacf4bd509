package partition

import "seedlog/clock"

// As in Kafka, a throttle measures its rate over recent one-second windows (replication.quota.window.num,
// replication.quota.window.size.seconds).
const (
	throttleWindows    = 11
	throttleWindowNano = 1_000_000_000
)

// Throttle measures how fast replication runs, to keep it below a rate. The zero Throttle
// is ready for use.
type Throttle struct {
	bytes [throttleWindows]int64
	last  int64 // the number of the newest window, which is the clock's time in whole seconds
}

// Add records bytes that were replicated at the given time.
func (q *Throttle) Add(bytes int64, now clock.Instant) {
	q.advance(now)
	q.bytes[q.last%throttleWindows] += bytes
}

// Exceeded reports whether the recent rate is above bytesPerSecond.
func (q *Throttle) Exceeded(bytesPerSecond int64, now clock.Instant) bool {
	q.advance(now)
	sum := int64(0)
	for _, b := range q.bytes {
		sum += b
	}
	// The newest window is incomplete, so divide by the duration of the others.
	return sum/(throttleWindows-1) > bytesPerSecond
}

// advance forgets the windows that are too old.
func (q *Throttle) advance(now clock.Instant) {
	w := int64(now) / throttleWindowNano
	for i := max(q.last+1, w-throttleWindows+1); i <= w; i++ {
		q.bytes[i%throttleWindows] = 0
	}
	q.last = max(q.last, w)
}
