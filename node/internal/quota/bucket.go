package quota

import (
	"math"
	"time"

	"seedlog/clock"
	"seedlog/node/config"
)

// delayMax is the longest throttle time that a response can carry.
const delayMax = math.MaxInt32 * time.Millisecond

// Bucket is a token bucket that can go into debt. Its balance is in seconds of quota: it gains one
// per second, up to the length of all windows.
type Bucket struct {
	balance, capacity float64
	rate              float64
	at                clock.Instant
}

// NewBucket returns the bucket of a new client. A byte or time quota starts with one window, so
// that the client's average is close to the quota from the start. Other quotas start full.
func NewBucket(l Limit, w config.QuotaWindow, now clock.Instant) *Bucket {
	b := &Bucket{balance: w.Size.Seconds(), capacity: float64(w.Count) * w.Size.Seconds(), rate: l.Rate, at: now}
	if l.Kind >= Mutations {
		b.balance = b.capacity
	}
	return b
}

// Refill adds the time since the last call. A higher rate pays a debt off sooner.
func (b *Bucket) Refill(rate float64, now clock.Instant) {
	if now > b.at {
		b.balance, b.at = min(b.balance+now.Sub(b.at).Seconds(), b.capacity), now
	}
	if b.balance < 0 && rate > b.rate {
		b.balance *= b.rate / rate
	}
	b.rate = rate
}

// Take subtracts usage. The debt stops growing at debtMax, unless that is 0.
func (b *Bucket) Take(amount float64, debtMax time.Duration) {
	if debtMax == 0 {
		debtMax = delayMax
	}
	b.balance = max(b.balance-amount/b.rate, -debtMax.Seconds())
}

// Debt returns how long the client must pause to be within its quota.
func (b *Bucket) Debt() time.Duration {
	return time.Duration(max(-b.balance, 0) * float64(time.Second))
}

// Unused reports whether the bucket has been out of use and out of debt for at least d.
func (b *Bucket) Unused(d time.Duration, now clock.Instant) bool { return now.Sub(b.at) >= b.Debt()+d }
