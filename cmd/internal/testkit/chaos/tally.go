package chaos

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Tally counts faults by their kind.
type Tally map[Kind]int

func (t Tally) String() string {
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(t)) {
		parts = append(parts, fmt.Sprintf("%s (%d)", kind, t[kind]))
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}

// Tally returns the faults that the Runner itself has injected.
func (r *Runner) Tally() Tally {
	r.printing.Lock()
	defer r.printing.Unlock()
	return maps.Clone(r.tally)
}

// announce is like Announce, for a fault of the Runner itself.
func (r *Runner) announce(kind Kind, format string, args ...any) {
	r.Announce(format, args...)
	r.printing.Lock()
	defer r.printing.Unlock()
	r.tally[kind]++
}
