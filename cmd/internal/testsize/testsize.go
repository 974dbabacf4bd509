// Package testsize chooses between the quick tests of a plain `go test`, and the full ones that SEEDLOG_FULL selects.
package testsize

import (
	"os"
	"testing"
)

// Full reports whether SEEDLOG_FULL is set, as it is in .ci/run, or SEEDLOG_LONG, which includes it.
func Full() bool { return os.Getenv("SEEDLOG_FULL") != "" || os.Getenv("SEEDLOG_LONG") != "" }

// FullOnly skips a long variant of a test unless the run is full. Its feature must keep a quick test.
func FullOnly(t *testing.T) {
	t.Helper()
	if !Full() || testing.Short() {
		t.Skip("NOT TESTED: a long variant; set SEEDLOG_FULL=1, as .ci/run does")
	}
}
