package timeline

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// These limits keep a Summary on one screen.
const (
	warningsShown   = 5
	faultsShown     = 9
	changesShown    = 7
	operationsShown = 3
	warningBytes    = 400
	entryBytes      = 140
)

// Summary describes the violation's subject in about 30 lines: the nodes' warnings about it, the faults that touched
// its nodes, and the changes and operations nearest to the violation.
func (t *Timeline) Summary() string {
	s := t.subjectOf(t.Subject())
	var b strings.Builder
	fmt.Fprintf(&b, "affected: %s", cmp.Or(s.name, "no particular partition or group"))
	if len(s.nodes) > 0 {
		fmt.Fprintf(&b, ", on %s", strings.Join(s.nodes, ", "))
	}
	fmt.Fprintf(&b, "; detected at %.3fs", t.End.Seconds())
	if t.Healed > 0 {
		fmt.Fprintf(&b, ", faults ended at %.3fs", t.Healed.Seconds())
	}
	section := func(title string, bytes int, entries []Entry) {
		if len(entries) > 0 {
			fmt.Fprintf(&b, "\n  %s:", title)
		}
		slices.SortStableFunc(entries, func(a, b Entry) int { return cmp.Compare(a.At, b.At) })
		for _, e := range entries {
			fmt.Fprintf(&b, "\n  %s", Clip(e.String(), bytes))
		}
	}
	warnings := t.warnings(s)
	focus := t.anchor()
	latest := t.End
	if !slices.ContainsFunc(t.Entries, func(e Entry) bool { return e.Cited }) {
		// The violation names no operation, so look for its cause before the first warning about the subject.
		for _, e := range warnings {
			if s.mentionedBy(e) && e.At < focus {
				focus = e.At
				latest = e.At
			}
		}
	}
	section("faults that touched it", entryBytes, t.faults(s, focus, latest))
	section("warnings and errors of the nodes", warningBytes, warnings)
	changes := t.selectEntries(func(e Entry) bool { return e.Kind == Change && !e.Warning && (s.name == "" || s.owns(e)) })
	operations := t.selectEntries(func(e Entry) bool { return e.Kind == Operation && s.owns(e) })
	section("nearest changes and operations", entryBytes, append(closest(changes, focus, changesShown), closest(operations, focus, operationsShown)...))
	return b.String()
}

// subject is the partition, group or topic that a violation is about. The zero value stands for the whole cluster.
type subject struct {
	name  string
	topic string   // the topic of a partition
	nodes []string // the nodes that have had a replica of the subject, or an event about it
}

func (t *Timeline) subjectOf(name string) subject {
	s := subject{name: name}
	actors := map[string]bool{}
	for _, e := range t.Entries {
		if s.owns(e) {
			actors[e.Actor] = true
		}
		if name != "" && e.Partition == name {
			s.topic = e.Topic
		}
	}
	for _, n := range t.Nodes {
		if actors[n.Name] || n.Replicas[name] != nil {
			s.nodes = append(s.nodes, n.Name)
		}
	}
	return s
}

func (s subject) owns(e Entry) bool {
	return s.name != "" && (e.Partition == s.name || e.Group == s.name || e.Topic == s.name)
}

// mentionedBy reports whether an entry belongs to the subject, or names the subject or its topic in its text.
func (s subject) mentionedBy(e Entry) bool {
	return s.owns(e) || slices.ContainsFunc(words(e.Text), func(w string) bool { return w == s.name || w == s.topic })
}

// touchedBy reports whether a fault names one of the subject's nodes, or no node at all.
func (s subject) touchedBy(fault Entry, nodes []*Node) bool {
	named := append(words(fault.Text), fault.Actor)
	namesOwn := slices.ContainsFunc(s.nodes, func(name string) bool { return slices.Contains(named, name) })
	namesAny := slices.ContainsFunc(nodes, func(n *Node) bool { return slices.Contains(named, n.Name) })
	return namesOwn || !namesAny || len(s.nodes) == 0
}

// faults returns the faults up to the time latest that touched the subject. Those that name the subject come first,
// and then those nearest to focus.
func (t *Timeline) faults(s subject, focus, latest time.Duration) []Entry {
	all := t.selectEntries(func(e Entry) bool { return e.Kind == Fault && e.At <= latest && s.touchedBy(e, t.Nodes) })
	all = mergeRepeats(all, func(e Entry) string { return e.Actor + " " + durations.ReplaceAllString(e.Text, "") })
	all = closest(all, focus, len(all))
	named := slices.DeleteFunc(slices.Clone(all), func(e Entry) bool { return !s.mentionedBy(e) })
	chosen := append(named[:min(len(named), faultsShown/2)], slices.DeleteFunc(all, s.mentionedBy)...)
	return chosen[:min(len(chosen), faultsShown)]
}

var durations = regexp.MustCompile(`[\d.]+[mµn]?s\b`)

// warnings returns the warnings that say most about the subject. A node that is stuck on the subject comes first, then
// other warnings about the subject, then a node that is stuck on anything else, and then warnings about whole nodes.
func (t *Timeline) warnings(s subject) []Entry {
	rank := func(e Entry) int {
		switch about := s.mentionedBy(e); {
		case about && e.stuck():
			return 0
		case about:
			return 1
		case e.stuck():
			return 2
		}
		return 3
	}
	all := t.selectEntries(func(e Entry) bool { return e.Warning && (rank(e) < 3 || e.general() || s.name == "") })
	all = mergeRepeats(all, func(e Entry) string {
		name, _, _ := strings.Cut(e.Text, " ")
		if e.stuck() {
			name, _, _ = strings.Cut(e.Text, " duration-ms=")
		}
		return fmt.Sprint(name, rank(e), e.Actor)
	})
	all = closest(all, t.anchor(), len(all))
	slices.SortStableFunc(all, func(a, b Entry) int { return cmp.Compare(rank(a), rank(b)) })
	return all[:min(len(all), warningsShown)]
}

func (t *Timeline) selectEntries(keep func(Entry) bool) []Entry {
	return slices.DeleteFunc(slices.Clone(t.Entries), func(e Entry) bool { return !keep(e) })
}

// mergeRepeats keeps the last of the entries with the same key, and adds their number to its actor.
func mergeRepeats(entries []Entry, key func(Entry) string) (merged []Entry) {
	total := map[string]int{}
	seen := map[string]int{}
	for _, e := range entries {
		total[key(e)]++
	}
	for _, e := range entries {
		k := key(e)
		seen[k]++
		if seen[k] < total[k] {
			continue
		}
		if total[k] > 1 {
			e.Actor += fmt.Sprintf(" (%dx)", total[k])
		}
		merged = append(merged, e)
	}
	return merged
}

// closest returns the n entries that are nearest to the given time, the nearest first.
func closest(entries []Entry, at time.Duration, n int) (chosen []Entry) {
	for _, i := range nearest(entries, at)[:min(n, len(entries))] {
		chosen = append(chosen, entries[i])
	}
	return chosen
}

// Clip puts a text on one line, and shortens it to about the given number of bytes.
func Clip(text string, bytes int) string {
	text = strings.ReplaceAll(text, "\n", " ")
	if len(text) <= bytes {
		return text
	}
	return strings.ToValidUTF8(text[:bytes], "") + " ..."
}
