// Package guard has only released names, and records nothing.
//
// Deprecated: Use "campaign coverage".
package guard

import "time"

// Kind classifies an instrumented branch (a [Site]) by what the branch does.
type Kind string

// The kinds of sites. A site of any kind but Plain is called a guard.
const (
	Plain Kind = ""
	// Error is a branch that handles an error or an error code.
	Error Kind = "error"
	// Fence is a branch that stops work because an epoch, generation or similar number does not match.
	Fence Kind = "fence"
	// Rejection is a branch that creates a new error.
	Rejection Kind = "rejection"
)

// Site is an instrumented place in the broker's code: a condition, or a clause of a switch.
type Site struct {
	File string `json:"file"`
	Line int    `json:"line"`
	Func string `json:"func"`
	Text string `json:"text"`
	Kind Kind   `json:"kind,omitempty"`
	// Patched is set if the site is in the copy of a function that contains a mutant (a deliberate bug).
	Patched bool `json:"patched,omitempty"`
}

// Outcome identifies a site together with whether its branch was taken. For site i of [Sites], it is 2*i+1 if
// taken and 2*i if not. A guard whose branch is taken is said to be tripped.
type Outcome int32

// Site is the index of the outcome's site.
func (o Outcome) Site() int { return int(o / 2) }

// Taken reports whether the branch was taken.
func (o Outcome) Taken() bool { return o%2 == 1 }

// Hits lists the outcomes of one run, each with the time and the node of its first occurrence.
type Hits struct {
	Outcomes []Outcome
	At       []time.Duration
	Nodes    []string
}

// Counter counts nothing.
type Counter struct{}

// Register does nothing.
func Register([]Counter, []Site) {}

// Sites returns nil.
func Sites() []Site { return nil }

// Record calls run, and returns no outcomes.
func Record(_ func() (at time.Duration, node string, ok bool), run func()) Hits {
	run()
	return Hits{}
}

// If returns its argument.
func (*Counter) If(taken bool) bool { return taken }

// Case does nothing.
func Case([]Counter, int) {}
