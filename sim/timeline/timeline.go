// Package timeline describes what happened in a simulated run, and selects the entries that are relevant to a
// failure.
package timeline

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
)

// Kind classifies an entry.
type Kind string

// The kinds of entries.
const (
	// Fault is an injected fault or its effect on a process, disk or link.
	Fault Kind = "fault"
	// Change is a node's event, such as an election, an ISR change or a truncation. Without an actor, it is the
	// beginning of another part of the run.
	Change Kind = "change"
	// Operation is a client's request with its result.
	Operation Kind = "operation"
)

// Entry is one thing that happened. Times are simulated and count from the start of the run.
type Entry struct {
	At   time.Duration
	Kind Kind
	// Actor names the node or client that the entry comes from. It is empty for the simulator's own entries.
	Actor string
	Text  string
	// Topic, Partition ("orders-0") and Group say what the entry is about. Group may be a
	// transactional id. All are empty if it concerns the whole cluster.
	Topic, Partition, Group string
	// Cited is set if the message of the run's invariant violation mentions this operation, or a record that the
	// operation wrote.
	Cited bool
	// Warning is set for an event that the node logs as a warning or an error. Text begins with the event's name.
	Warning bool
}

func (e Entry) String() string {
	return fmt.Sprintf("%9.3fs  %-8s %s", e.At.Seconds(), e.Actor, e.Text)
}

// State is the condition of a node's process.
type State string

// The states of a process.
const (
	Running  State = "running"
	Paused   State = "paused"
	Stopping State = "stopping"
	Down     State = "down"
)

// Sample is a value that holds from a time until the next sample.
type Sample[V comparable] struct {
	At    time.Duration
	Value V
}

// Series is the history of a value, with one sample for each change, in time order.
type Series[V comparable] []Sample[V]

// Set records the value and reports whether it changed.
func (s *Series[V]) Set(at time.Duration, v V) bool {
	if n := len(*s); n > 0 && (*s)[n-1].Value == v {
		return false
	}
	*s = append(*s, Sample[V]{at, v})
	return true
}

// Replica is the state of a replica. It is zero while the node does not have the log open.
type Replica struct {
	Open, Leader          bool
	LeaderEpoch           int32
	LogEnd, HighWatermark int64
}

// Node is the history of one machine.
type Node struct {
	Name     string
	States   Series[State]
	Replicas map[string]*Series[Replica] // by partition
}

// Timeline is the history of one run.
type Timeline struct {
	Nodes   []*Node
	Entries []Entry // in time order
	// Healed is when the faults ended, or zero if the run ended first.
	Healed time.Duration
	// End is when the violation was detected, or else when the run ended.
	End time.Duration
	// Violation is the run's first invariant violation, or "". Meaning explains the violated invariant in words.
	Violation, Meaning string
	// Linearization is porcupine's HTML view of a history that is not linearizable, or "".
	Linearization string
}

// Subject returns the name of the partition that the violation's message mentions. Failing that, it returns a
// mentioned group or topic. If the message mentions none, as after a missed deadline, the subject is that of the last
// node-stuck warning that has one. Otherwise it is "".
func (t *Timeline) Subject() string {
	partitions := map[string]bool{}
	groups := map[string]bool{}
	topics := map[string]bool{}
	texts := []string{t.Violation}
	for _, e := range slices.Backward(t.Entries) {
		partitions[e.Partition] = true
		groups[e.Group] = true
		topics[e.Topic] = true
		if e.stuck() {
			texts = append(texts, e.Text)
		}
	}
	for _, text := range texts {
		mentioned := words(text)
		for _, known := range []map[string]bool{partitions, groups, topics} {
			if i := slices.IndexFunc(mentioned, func(w string) bool { return known[w] }); i >= 0 {
				return mentioned[i]
			}
		}
	}
	return ""
}

// words splits a text at the characters that the names of a run's nodes, topics and groups do not have.
func words(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '-' && r != '_'
	})
}

// stuck reports whether a node says with this entry that one of its failures has lasted long.
func (e Entry) stuck() bool { return e.Warning && strings.HasPrefix(e.Text, "node-stuck ") }

// phase reports whether the entry begins another part of the run, such as a restore.
func (e Entry) phase() bool { return e.Kind == Change && e.Actor == "" }

// About returns the entries that concern either the given partition, group or topic, or the whole cluster. If
// subject is "", it returns all entries.
func (t *Timeline) About(subject string) []Entry {
	return slices.DeleteFunc(slices.Clone(t.Entries), func(e Entry) bool {
		return subject != "" && !e.general() && e.Partition != subject && e.Group != subject && e.Topic != subject
	})
}

func (e Entry) general() bool { return e.Topic == "" && e.Group == "" }

// Excerpt returns at most 40 entries about the violation's subject, and how many it left out. It
// prefers those near the operation that the violation names, or else near the last fault.
func (t *Timeline) Excerpt() (entries []Entry, omitted int) {
	all := t.About(t.Subject())
	order := nearest(all, t.anchor())
	type class struct {
		kind    Kind
		general bool
	}
	room := map[class]int{{Fault, true}: 14, {Change, true}: 5, {Change, false}: 14, {Operation, false}: 7}
	chosen := make([]bool, len(all))
	for _, i := range order {
		c := class{all[i].Kind, all[i].general()}
		chosen[i] = room[c] > 0
		room[c]--
	}
	for i, e := range all {
		if chosen[i] {
			entries = append(entries, e)
		}
	}
	return entries, len(all) - len(entries)
}

// anchor returns the time of the operation that the violation names, or else the end of the faults.
func (t *Timeline) anchor() time.Duration {
	if i := slices.IndexFunc(t.Entries, func(e Entry) bool { return e.Cited }); i >= 0 {
		return t.Entries[i].At
	}
	if faults := t.lines(func(e Entry) bool { return e.Kind == Fault }); t.Healed > 0 && len(faults) > 0 {
		return max(t.Healed, faults[len(faults)-1].At) // a drill or a restore may follow the healing
	}
	return cmp.Or(t.Healed, t.End)
}

// nearest returns the indexes of the entries, sorted by their distance from the given time.
func nearest(entries []Entry, at time.Duration) []int {
	order := make([]int, len(entries))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare((entries[a].At - at).Abs(), (entries[b].At - at).Abs()) })
	return order
}

// String is the excerpt as text.
func (t *Timeline) String() string {
	entries, omitted := t.Excerpt()
	var s strings.Builder
	fmt.Fprintf(&s, "timeline of %s (%d of %d entries):", cmp.Or(t.Subject(), "the run"), len(entries), len(entries)+omitted)
	if t.Violation != "" {
		entries = append(entries, Entry{At: t.End, Text: "VIOLATION detected"})
	}
	for _, e := range entries {
		fmt.Fprintf(&s, "\n  %v", e)
	}
	return s.String()
}
