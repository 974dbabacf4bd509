package storage

import (
	"os"
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	// The tests discard many simulated disks, so a larger heap saves most of the garbage collector's time.
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
	m.Run()
}

// fullOnly skips a long variant of a test, unless SEEDLOG_FULL is set.
func fullOnly(t *testing.T) {
	t.Helper()
	if os.Getenv("SEEDLOG_FULL") == "" {
		t.Skip("NOT TESTED: a long variant; set SEEDLOG_FULL=1, as .ci/run does")
	}
}
