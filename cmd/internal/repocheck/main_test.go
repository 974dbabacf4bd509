package repocheck

import (
	"log"
	"os"
	"runtime/debug"
	"testing"
)

// TestMain runs the tests in the module's root, to which all their paths are relative.
func TestMain(m *testing.M) {
	if err := os.Chdir("../../.."); err != nil {
		log.Fatal(err)
	}

	// The syntax and types of the module stay in use until the end, so most garbage collections would free little.
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(300)
	}
	m.Run()
}
