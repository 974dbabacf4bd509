package repocheck

import (
	"log"
	"os"
	"testing"
)

// TestMain runs the tests in the module's root, to which all their paths are relative.
func TestMain(m *testing.M) {
	if err := os.Chdir("../../.."); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
