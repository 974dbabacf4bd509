package api

import (
	"testing"

	"seedlog/clock/live"
	"seedlog/clock/task"
)

// BenchmarkSerialCompressedBatch measures the work that validating a compressed batch does under node-wide
// locks.
func BenchmarkSerialCompressedBatch(b *testing.B) {
	const owner, needs = "192.0.2.1", 256 << 10
	rt, s := live.New(live.Options{}), new(Service)
	s.budget.init(rt, 1<<40, -1)
	s.codecs.init(rt)
	b.RunParallel(func(pb *testing.PB) {
		live.Main(rt, func(t *task.T) {
			for pb.Next() {
				if err := s.budget.reserve(t, owner, needs); err != nil {
					b.Error(err)
				}
				s.codecs.putDecoder(s.codecs.decoder(0))
				s.budget.release(owner, needs)
			}
		})
	})
}
