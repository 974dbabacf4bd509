package quota

import (
	"math"
	"math/bits"
	"time"

	"seedlog/clock"
	"seedlog/node/config"
)

// Rate is a quota's value multiplied by one million. It is an integer so that throttle times are the same on
// every CPU architecture.
type Rate int64

const (
	rateScale = 1_000_000
	rateMax   = 1e18
	// delayMax is the longest throttle time that a response can carry.
	delayMax = math.MaxInt32 * time.Millisecond //fixed: only prevents an overflow
)

// RateOf converts a quota's configured value to a Rate, clamped to [1, rateMax].
func RateOf(value float64) Rate {
	if math.IsNaN(value) {
		return rateMax
	}
	return Rate(min(max(value*rateScale, 1), rateMax)) //float: one IEEE multiplication is the same everywhere
}

// During returns how many units the rate allows in d.
func (r Rate) During(d time.Duration) int64 {
	return int64(scale(d, int64(r), rateScale*int64(time.Second)))
}

// scale returns d*mul/div, computed without overflow and capped at delayMax. The arguments must not be
// negative.
func scale(d time.Duration, mul, div int64) time.Duration {
	hi, lo := bits.Mul64(uint64(d), uint64(mul))
	if hi >= uint64(div) {
		return delayMax
	}
	quotient, _ := bits.Div64(hi, lo, uint64(div))
	return time.Duration(min(quotient, uint64(delayMax)))
}

// Bucket is a token bucket that can go into debt. Its balance is a duration: one second pays for one second's
// worth of the quota. The balance grows as time passes, up to the total length of the quota windows.
type Bucket struct {
	balance, capacity, debtMax time.Duration
	unitCost                   time.Duration // the cost of one unit if the quota is 1
	rate                       Rate
	at                         clock.Instant
}

// NewBucket returns the bucket of a new client. For a byte-rate or request-time quota, the initial balance is
// the length of one quota window, so that the client's average is close to the quota from the start. For other
// quotas the bucket starts full.
func NewBucket(l Limit, w config.QuotaWindow, now clock.Instant) *Bucket {
	b := &Bucket{balance: w.Size, capacity: scale(w.Size, w.Count, 1), debtMax: delayMax, unitCost: time.Second, rate: l.Rate, at: now}
	if l.Kind >= Mutations {
		b.balance = b.capacity
	}
	if l.Kind == RequestTime {
		b.unitCost = 100 * time.Nanosecond // the cost of one nanosecond of work at a quota of one percent
	}
	if l.Kind == RequestTime || l.Kind == Accepts {
		b.debtMax = min(w.Size, delayMax) // As in Kafka, cap the debt, so that a stall of the broker cannot lock a client out.
	}
	return b
}

// Refill credits the time since the last call to the balance, and sets the rate. If the rate has risen, any
// debt shrinks in proportion.
func (b *Bucket) Refill(rate Rate, now clock.Instant) {
	if now > b.at {
		b.balance = min(b.balance+now.Sub(b.at), b.capacity)
		b.at = now
	}
	if b.balance < 0 && rate > b.rate {
		b.balance = -scale(-b.balance, int64(b.rate), int64(rate))
	}
	b.rate = rate
}

// Take charges usage to the bucket, in the quota's unit: bytes, nanoseconds, partitions or connections.
func (b *Bucket) Take(amount int64) {
	b.balance = max(b.balance-scale(b.unitCost*rateScale, amount, int64(b.rate)), -b.debtMax)
}

// Debt returns how long the client must pause to be within its quota.
func (b *Bucket) Debt() time.Duration { return max(-b.balance, 0) }

// Unused reports whether the bucket has been out of use and out of debt for at least d.
func (b *Bucket) Unused(d time.Duration, now clock.Instant) bool { return now.Sub(b.at) >= b.Debt()+d }
