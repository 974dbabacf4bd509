package conn

import (
	"testing"

	"seedlog/clock/live"
)

// BenchmarkSerialLargeFrame measures the work that a frame over 8 KiB does under the Budget's lock.
func BenchmarkSerialLargeFrame(b *testing.B) {
	budget := NewBudget(live.New(live.Options{}), 128<<20)
	b.RunParallel(func(pb *testing.PB) {
		a := &arrival{owner: "192.0.2.1", size: 16 << 10, trusted: true}
		for pb.Next() {
			budget.finish(a, budget.tryGrow(a)).release()
		}
	})
}
