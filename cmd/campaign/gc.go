package main

import (
	"os"
	"runtime/debug"
)

// A run allocates much and keeps little, so a larger heap saves most of the collector's time.
func init() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}
