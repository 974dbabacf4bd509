// Package mutantswitch selects which mutant is active in a simulator binary that has several compiled in. A
// mutant is a patch that adds a deliberate bug to the broker, to test that the simulator finds it.
//
// No file of the broker imports this package. Package cmd/internal/campaign/mutant adds the calls at build
// time.
package mutantswitch

import (
	"os"
	"slices"
)

// Variable is the environment variable that names the active mutant. It is read before the broker's packages
// are initialized, because their initialization can already call patched functions.
const Variable = "SEEDLOG_MUTANT"

var (
	active   = os.Getenv(Variable)
	included []string
	ran      bool
)

// Register declares that a mutant is compiled in.
func Register(name string) { included = append(included, name) }

// Includes reports whether a mutant is compiled in.
func Includes(name string) bool { return slices.Contains(included, name) }

// On reports whether the named mutant is active. Each patched function calls it to choose between its original
// and its patched code.
func On(name string) bool {
	if name != active {
		return false
	}
	ran = true
	return true
}

// Ran reports whether the active mutant's patched code has run since the last call of Ran.
func Ran() bool {
	result := ran
	ran = false
	return result
}
