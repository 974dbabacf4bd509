package gctune

import (
	"runtime/debug"
	"runtime/metrics"
	"time"
)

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

// ReleaseWhenIdle runs forever, and gives unused heap memory back to the system whenever the node is idle.
// After a burst of work, such as a start with many partitions, the Go runtime would otherwise keep that
// memory.
func ReleaseWhenIdle() {
	previous := readHeapUsage()
	for range time.Tick(idlePeriod) {
		now := readHeapUsage()
		if now.worthReleasing(previous) {
			debug.FreeOSMemory()
		}
		previous = now
	}
}
