// Package guard records which way the branches of the broker's code went in a simulated run.
//
// Deprecated: Guided search was removed, and no build calls this package any more. Use "campaign coverage".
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

// Counter records which of one site's two outcomes have occurred in the current run.
type Counter struct {
	site          int32
	taken, passed bool
}

var (
	sites    []Site
	counters [][]Counter
	hits     Hits
	locate   func() (at time.Duration, node string, ok bool)
)

// Register adds the sites of one file and their counters.
func Register(c []Counter, s []Site) {
	for i := range c {
		c[i].site = int32(len(sites) + i)
	}
	sites = append(sites, s...)
	counters = append(counters, c)
}

// Sites lists all sites. It is empty unless the executable is instrumented.
func Sites() []Site { return sites }

// Record calls run() and returns the outcomes that occur meanwhile. It calls where() to get the time and node
// of each outcome, and ignores the outcome if where() returns ok == false. That lets the caller exclude
// clients and checkers, which also call some of the broker's packages.
func Record(where func() (at time.Duration, node string, ok bool), run func()) Hits {
	for _, file := range counters {
		for i := range file {
			file[i].taken = false
			file[i].passed = false
		}
	}
	hits = Hits{}
	locate = where
	defer func() { locate = nil }()
	run()
	return hits
}

// The If method records whether the site's branch is taken, and returns its argument.
func (c *Counter) If(taken bool) bool {
	if (taken && !c.taken) || (!taken && !c.passed) {
		c.first(taken)
	}
	return taken
}

// Case records that a switch took one clause and skipped the others.
func Case(clauses []Counter, taken int) {
	if !clauses[taken].taken {
		for i := range clauses {
			clauses[i].If(i == taken)
		}
	}
}

func (c *Counter) first(taken bool) {
	if locate == nil {
		return
	}
	at, node, ok := locate()
	if !ok {
		return
	}
	o := Outcome(2 * c.site)
	if taken {
		c.taken = true
		o++
	} else {
		c.passed = true
	}
	hits.Outcomes = append(hits.Outcomes, o)
	hits.At = append(hits.At, at)
	hits.Nodes = append(hits.Nodes, node)
}
