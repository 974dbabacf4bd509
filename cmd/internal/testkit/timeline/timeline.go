// Package timeline holds the recent events and the current findings of a cluster under chaos, for display. It
// cannot inject faults, so any package may import it.
package timeline

import (
	"slices"
	"sync"
	"time"
)

// EventsMax is how many of the latest events a Timeline keeps.
const EventsMax = 2000

// Kind is the kind of an Event.
type Kind string

// The kinds of events.
const (
	Fault        Kind = "fault"
	LeaderChange Kind = "leader"
	// Note is any other message of chaos, such as the reason for skipping a fault.
	Note Kind = "note"
)

// Event is something that happened to the cluster. Its text may contain names that clients chose.
type Event struct {
	At   time.Time
	Kind Kind
	Text string
}

// Finding is a mistake of a client, with the fields of a line of the report.
type Finding struct{ Kind, ClientID, Problem, Remedy string }

// Snapshot is the content of a Timeline at one moment.
type Snapshot struct {
	Events     []Event // oldest first
	Findings   []Finding
	NotChecked []string
	CheckedAt  time.Time // when Findings and NotChecked were computed; zero before the first check
}

// Timeline is safe for concurrent use. The zero value is empty.
type Timeline struct {
	mu      sync.Mutex
	content Snapshot
	read    bool
}

// Snapshot returns a copy of the content without waiting for the cluster. It also requests a new check for
// findings, whose result a later call returns.
func (t *Timeline) Snapshot() Snapshot {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.read = true
	c := t.content
	return Snapshot{slices.Clone(c.Events), slices.Clone(c.Findings), slices.Clone(c.NotChecked), c.CheckedAt}
}

// Add records an event that happens now.
func (t *Timeline) Add(kind Kind, text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	events := append(t.content.Events, Event{time.Now(), kind, text})
	t.content.Events = events[max(0, len(events)-EventsMax):]
}

// WantsFindings reports whether Snapshot was called since the last SetFindings.
func (t *Timeline) WantsFindings() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.read
}

// SetFindings replaces the result of the previous check.
func (t *Timeline) SetFindings(findings []Finding, notChecked []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.content.Findings = findings
	t.content.NotChecked = notChecked
	t.content.CheckedAt = time.Now()
	t.read = false
}
