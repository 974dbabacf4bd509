package main

import (
	"os"
	"runtime/debug"
)

// A simulation allocates much memory and keeps little, so letting the heap grow larger saves most of the
// garbage collector's time.
func init() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}
