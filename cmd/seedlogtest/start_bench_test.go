//go:build unix

package seedlogtest_test

import (
	"syscall"
	"testing"
	"time"

	"seedlog/cmd/seedlogtest"
)

func BenchmarkStartThreeNodesInMemory(b *testing.B) {
	cpu := func() time.Duration {
		var usage syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
			b.Fatal(err)
		}
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	var used time.Duration
	for b.Loop() {
		tb, before := &recorder{TB: b}, cpu()
		seedlogtest.Start(tb, three, seedlogtest.InMemory())
		b.StopTimer()
		used += cpu() - before
		tb.end()
		b.StartTimer()
	}
	b.ReportMetric(used.Seconds()*1000/float64(b.N), "cpu-ms/op")
}
