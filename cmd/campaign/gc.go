package main

import (
	"os"
	"runtime"
	"runtime/debug"
)

// heapFloor counts as live memory, so a process collects garbage only when its heap has about 400 MiB. It is never
// touched, and so takes no physical memory. A memory limit would do the same for usual runs, but would make a run that
// needs more than the limit collect all the time.
var heapFloor []byte

// A simulation allocates much memory and keeps little, so letting the heap grow larger saves most of the
// garbage collector's time.
func init() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
		heapFloor = make([]byte, 64<<20)
		runtime.KeepAlive(&heapFloor)
	}
}
