package storage

import (
	"encoding/binary"
	"testing"

	"seedlog/clock/task"
	"seedlog/storage/internal/logtest"
)

func BenchmarkAppendIdempotent1KB(b *testing.B) {
	const sequenceAt = 53
	benchLog(b, Config{SegmentBytes: 256 << 20}, func(t *task.T, l *Log) {
		one := logtest.Batch(1, 950, t.UnixMilli(), idempotent(7, 0, 0))
		b.ReportAllocs()
		for sequence := uint32(0); b.Loop(); sequence++ {
			binary.BigEndian.PutUint32(one[sequenceAt:], sequence)
			must(l.Stage(t, 0, one))
		}
	})
}
