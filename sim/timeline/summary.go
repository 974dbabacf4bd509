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
	faultsShown     = 8
	changesShown    = 6
	operationsShown = 2
	earlierShown    = 3 // faults, and as many changes
	warningBytes    = 400
	entryBytes      = 140
)

// Summary describes the violation's subject in about 30 lines: the nodes' warnings about it, what led to the first
// sign of trouble, and the last faults, changes and operations before the violation.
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

	shown := map[int]bool{}
	section := func(title string, bytes int, lines []line) string {
		slices.SortStableFunc(lines, inOrder)
		text := ""
		for _, l := range lines {
			if !shown[l.index] {
				text += "\n  " + Clip(l.String(), bytes)
			}
			shown[l.index] = true
		}
		if text == "" {
			return ""
		}
		return "\n  " + title + ":" + text
	}

	// An entry is shown only once. The sections choose in the order of their importance.
	warnings := t.warnings(s)
	warned := section("warnings and errors of the nodes", warningBytes, warnings)
	latest := section("last before the violation", entryBytes, t.latest(s))
	title, lines := t.earlier(s, warnings)
	return b.String() + section(title, entryBytes, lines) + latest + warned
}

// line is an entry with its index in Timeline.Entries, which also orders the entries of one instant.
type line struct {
	Entry
	index int
}

func inOrder(a, b line) int { return cmp.Compare(a.index, b.index) }

// latest returns what happened last to the subject. Each kind of entry has its own limit, so that a busy client
// cannot push out the last fault.
func (t *Timeline) latest(s subject) []line {
	phases := t.lines(Entry.phase)
	operations := t.lines(func(e Entry) bool { return e.Kind == Operation && s.owns(e) })
	return slices.Concat(last(phases, 1), t.faults(s, t.End, faultsShown), t.changes(s, t.End, changesShown), last(operations, operationsShown))
}

// earlier returns the entries at the first sign of trouble, because some checks run long after the cause.
func (t *Timeline) earlier(s subject, warnings []line) (title string, lines []line) {
	if cited := t.lines(func(e Entry) bool { return e.Cited }); len(cited) > 0 {
		// A record is often lost just after its acknowledgement, so look in both directions.
		at := cited[0].At
		faults := t.lines(func(e Entry) bool { return e.Kind == Fault && s.touchedBy(e, t.Nodes) })
		changes := t.lines(s.changedBy)
		return "around the affected operation", slices.Concat(cited[:1], closest(faults, at, earlierShown), closest(changes, at, earlierShown))
	}

	title = "before the faults ended"
	until := t.Healed
	if about := slices.DeleteFunc(slices.Clone(warnings), func(w line) bool { return !s.mentionedBy(w.Entry) }); len(about) > 0 {
		until = slices.MinFunc(about, inOrder).At
		title = fmt.Sprintf("before the warning at %.3fs", until.Seconds())
	}
	if until == 0 {
		return "", nil
	}
	return title, append(t.faults(s, until, earlierShown), t.changes(s, until, earlierShown)...)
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
		accused := name != "" && slices.Contains(words(t.Violation), n.Name)
		if actors[n.Name] || n.Replicas[name] != nil || accused {
			s.nodes = append(s.nodes, n.Name)
		}
	}
	return s
}

func (s subject) owns(e Entry) bool {
	return s.name != "" && (e.Partition == s.name || e.Group == s.name || e.Topic == s.name)
}

func (s subject) changedBy(e Entry) bool {
	return e.Kind == Change && !e.Warning && (s.name == "" || s.owns(e))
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

// faults returns n of the last faults that touched the subject until the given time. Some places are reserved for
// faults that name the subject and for stops and starts, because one network partition alone changes many links.
func (t *Timeline) faults(s subject, until time.Duration, n int) []line {
	all := t.lines(func(e Entry) bool { return e.Kind == Fault && e.At <= until && s.touchedBy(e, t.Nodes) })
	all = mergeRepeats(all, func(e Entry) string { return e.Actor + " " + durations.ReplaceAllString(e.Text, "") })

	var chosen []line
	choose := func(most int, wanted func(Entry) bool) {
		candidates := slices.DeleteFunc(slices.Clone(all), func(l line) bool { return !wanted(l.Entry) || slices.Contains(chosen, l) })
		chosen = append(chosen, last(candidates, most)...)
	}
	choose(n/3, s.mentionedBy)
	choose(n/3, func(e Entry) bool { return strings.HasPrefix(e.Text, "process is ") })
	choose(n-len(chosen), func(Entry) bool { return true })
	return chosen
}

// changes returns the last n changes of the subject until the given time.
func (t *Timeline) changes(s subject, until time.Duration, n int) []line {
	all := t.lines(func(e Entry) bool { return e.At <= until && s.changedBy(e) })
	return last(mergeRepeats(all, func(e Entry) string { return e.Actor + " " + e.Text }), n)
}

var durations = regexp.MustCompile(`[\d.]+[mµn]?s\b`)

// warnings returns the warnings that say most about the subject. A node that is stuck on the subject comes first, then
// other warnings about the subject, then a node that is stuck on anything else, and then warnings about whole nodes.
func (t *Timeline) warnings(s subject) []line {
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
	all := t.lines(func(e Entry) bool { return e.Warning && (rank(e) < 3 || e.general() || s.name == "") })
	all = mergeRepeats(all, func(e Entry) string {
		name, _, _ := strings.Cut(e.Text, " ")
		if e.stuck() {
			name, _, _ = strings.Cut(e.Text, " duration-ms=")
		}
		return fmt.Sprint(name, rank(e), e.Actor)
	})
	if len(all) == 0 {
		return nil
	}

	// The last warning is shown whatever its rank. Within a rank, later ones come first.
	slices.Reverse(all)
	slices.SortStableFunc(all[1:], func(a, b line) int { return cmp.Compare(rank(a.Entry), rank(b.Entry)) })
	return all[:min(len(all), warningsShown)]
}

func (t *Timeline) lines(keep func(Entry) bool) (kept []line) {
	for i, e := range t.Entries {
		if keep(e) {
			kept = append(kept, line{e, i})
		}
	}
	return kept
}

func last(lines []line, n int) []line { return lines[max(0, len(lines)-n):] }

// mergeRepeats keeps the last of the entries with the same key, and adds their number to its actor.
func mergeRepeats(entries []line, key func(Entry) string) (merged []line) {
	total := map[string]int{}
	seen := map[string]int{}
	for _, e := range entries {
		total[key(e.Entry)]++
	}
	for _, e := range entries {
		k := key(e.Entry)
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

// closest sorts the lines by their distance from the given time, and returns the n nearest.
func closest(lines []line, at time.Duration, n int) []line {
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare((a.At - at).Abs(), (b.At - at).Abs()) })
	return lines[:min(n, len(lines))]
}

// Clip puts a text on one line, and shortens it to about the given number of bytes.
func Clip(text string, bytes int) string {
	text = strings.ReplaceAll(text, "\n", " ")
	if len(text) <= bytes {
		return text
	}
	return strings.ToValidUTF8(text[:bytes], "") + " ..."
}
