package live

import (
	"runtime"
	"sync/atomic"
	"time"

	"seedlog/clock/task"
)

// chaos is a task.Policy that yields the CPU at random, to make races more likely. It cannot replay a race:
// its random numbers are seeded, but the Go scheduler decides which task gets which number.
type chaos struct {
	seed  uint64
	draws atomic.Uint64
}

// Locking may yield. It returns true, so that the underlying mutex is locked.
func (c *chaos) Locking(*task.Mutex) bool {
	c.Explore()
	return true
}

// Unlocking returns true, so that the underlying mutex is unlocked.
func (c *chaos) Unlocking(*task.Mutex) bool { return true }

// Explore yields one time in four, and one time in 1,024 sleeps for some microseconds.
func (c *chaos) Explore() {
	// Draw the next random number with the SplitMix64 generator.
	x := c.seed + c.draws.Add(1)*0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	x ^= x >> 31
	switch {
	case x%1024 == 0:
		time.Sleep(time.Duration(x>>32%64) * time.Microsecond)
	case x%4 == 0:
		runtime.Gosched()
	}
}
