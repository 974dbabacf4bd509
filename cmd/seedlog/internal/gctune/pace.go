// Package gctune tunes Go's garbage collector for a process that runs one node. It chooses how far the heap may grow
// between collections, and returns unused memory to the system.
package gctune

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// gcHeadroomBytes is how much garbage a medium-sized heap may accumulate between collections.
const gcHeadroomBytes = 16 << 20

// gcPercent returns the GOGC value for a heap size. It lets a small heap triple, which saves collections, and
// a large one grow by half. Half is enough, because a large heap is mostly long-lived partitions and groups,
// and the data path allocates little.
func gcPercent(liveBytes uint64) int {
	return int(min(max(100*gcHeadroomBytes/max(liveBytes, 1), 50), 200))
}

// PaceCollector applies gcPercent now and after each collection, unless GOGC is set.
func PaceCollector() {
	if os.Getenv("GOGC") != "" {
		return
	}
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	debug.SetGCPercent(gcPercent(live[0].Value.Uint64()))
	runtime.AddCleanup(new(*int), func(struct{}) { PaceCollector() }, struct{}{})
}
