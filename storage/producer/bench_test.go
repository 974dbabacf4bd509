package producer

import "testing"

// BenchmarkAMillionProducers measures the work on all producers of one partition.
func BenchmarkAMillionProducers(b *testing.B) {
	const producers, nowMs = 1_000_000, 1_800_000_000_000
	s := NewState(0)
	s.SetClock(nowMs)
	write := func(id int64) {
		s.Apply(&Append{ProducerID: id, FirstOffset: s.End(), LastOffset: s.End(), MaxTimestamp: nowMs})
	}
	for id := range int64(producers) {
		write(id)
	}
	list, encoded := s.Census(), s.Encode(s.End())
	for _, c := range []struct {
		name string
		run  func() (bytes int)
	}{
		{"clone", func() int { s.Clone(); return 0 }},
		{"expiry check", func() int { s.Expire(nowMs, 1); return 0 }},
		{"census", func() int { return len(s.Census().Encode()) }},
		{"apply census", func() int { s.Forget(list, nowMs); return 0 }},
		{"encode", func() int { return len(s.Encode(s.End())) }},
		{"decode", func() int { _, _ = Decode(encoded); return 0 }},
		{"full snapshot", func() int { return len(s.FullSnapshot()) }},
		{"write of any producer", func() int { write(s.End() * 7919 % producers); return 0 }},
		{"write of one producer", func() int { write(producers / 2); return 0 }},
		{"write and commit", func() int { write(producers / 2); s.OnHighWatermark(s.End() - s.End()%8); return 0 }},
		{"write and truncation", func() int { write(producers / 2); s.Undo(s.End() - 1); return 0 }},
	} {
		b.Run(c.name, func(b *testing.B) {
			bytes := 0
			for b.Loop() {
				bytes = c.run()
			}
			b.ReportMetric(float64(bytes)/(1<<20), "MiB")
		})
	}
}
