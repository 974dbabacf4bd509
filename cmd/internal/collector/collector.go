// Package collector paces Go's garbage collector. By default a small heap is collected whenever it has doubled, which is
// hundreds of times a second in a process that passes records through.
package collector

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// Pace says how far the heap may grow between two collections.
type Pace struct {
	HeadroomBytes uint64
	// MinPercent and MaxPercent bound the headroom, as shares of the live heap.
	MinPercent, MaxPercent uint64
}

// Stream is the pace of a command that reads or writes many records, and keeps none.
var Stream = Pace{HeadroomBytes: 32 << 20, MinPercent: 100, MaxPercent: 800}

// Percent returns the GOGC value for a heap size.
func (p Pace) Percent(liveBytes uint64) int {
	return int(min(max(100*p.HeadroomBytes/max(liveBytes, 1), p.MinPercent), p.MaxPercent))
}

// Keep applies the pace now and after each collection, unless GOGC is set.
func (p Pace) Keep() {
	if os.Getenv("GOGC") != "" {
		return
	}
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	debug.SetGCPercent(p.Percent(live[0].Value.Uint64()))
	runtime.AddCleanup(new(*int), Pace.Keep, p)
}
