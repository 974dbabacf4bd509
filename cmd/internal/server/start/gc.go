package start

import (
	"runtime/debug"
	"runtime/metrics"
	"time"

	"seedlog/cmd/internal/collector"
)

// This file tunes Go's garbage collector for a process that runs one node. It chooses how far the heap may grow
// between collections, and returns unused memory to the system.

// nodePace lets a small heap triple, which saves collections, and a large one grow by half. Half is enough, because a large heap
// is mostly long-lived partitions and groups, and the data path allocates little.
var nodePace = collector.Pace{HeadroomBytes: 16 << 20, MinPercent: 50, MaxPercent: 200}

const (
	// A node is idle if it allocates less than idleBytes within idlePeriod.
	idlePeriod = 2 * time.Second
	idleBytes  = 1 << 20
	// releaseMinBytes is the least amount of garbage for which a collection is forced to return memory to the
	// system.
	releaseMinBytes = 64 << 20
)

// heapUsage is a reading of the runtime's counters, in bytes.
type heapUsage struct{ allocated, live, held uint64 }

func readHeapUsage() heapUsage {
	s := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(s)
	return heapUsage{s[0].Value.Uint64(), s[1].Value.Uint64(), s[2].Value.Uint64() + s[3].Value.Uint64()}
}

// worthReleasing reports whether the node was idle since the previous reading, and holds much garbage. The
// threshold grows with the live heap, so that large heaps are rarely collected.
func (u heapUsage) worthReleasing(previous heapUsage) bool {
	return u.allocated-previous.allocated < idleBytes && u.held >= u.live+max(releaseMinBytes, u.live/4)
}

// releaseWhenIdle runs forever, and gives unused heap memory back to the system whenever the node is idle.
// After a burst of work, such as a start with many partitions, the Go runtime would otherwise keep that
// memory.
func releaseWhenIdle() {
	previous := readHeapUsage()
	for range time.Tick(idlePeriod) {
		now := readHeapUsage()
		if now.worthReleasing(previous) {
			debug.FreeOSMemory()
		}
		previous = now
	}
}
