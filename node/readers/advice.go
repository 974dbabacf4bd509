package readers

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	// shownMax is the most partitions that a sentence names, and the most groups that get a paragraph of their own.
	shownMax = 20

	table        = "docs/backup.md#readers-after-a-loss"
	suggestedGap = "--offset-gap 100000000"
)

// FlinkSinkAdvice is what the commands say whose new cluster does not know the old one's transactions.
const FlinkSinkAdvice = "A Flink job with an exactly-once sink needs a new sink uid and transactional ID prefix, or it restarts without end; " +
	"see docs/flink-and-debezium.md#after-a-move-or-a-restore."

// Advice returns GroupAdvice, followed by GeneralAdvice. Each entry is one sentence or a few. Commands and lists of offsets
// follow within the entry, on indented lines.
func (r Recovery) Advice() []string { return slices.Concat(r.GroupAdvice(), r.GeneralAdvice()) }

// GroupAdvice names the groups that must act, and the commands that fix them.
func (r Recovery) GroupAdvice() (advice []string) {
	var others []string
	for i, risk := range r.Risks() {
		// After an election, new records soon hide which offset a group must go back to, so every group gets its commands.
		if i < shownMax || r.Kind == UncleanElection {
			advice = append(advice, risk.String())
		} else {
			others = append(others, risk.Group)
		}
	}
	others = slices.Compact(others)
	if len(others) > 0 && r.Kind == Unexplained {
		advice = append(advice, fmt.Sprintf("%d more groups can skip new records. --format json lists all, with their commands.", len(others)))
	} else if len(others) > 0 {
		advice = append(advice, fmt.Sprintf("These groups need offsets in the same way: %q.", others))
	}

	about := func(applies func(Group) bool, format string) {
		var names []string
		for _, g := range r.Groups {
			if applies(g) {
				names = append(names, g.Name)
			}
		}
		if len(names) > 0 {
			slices.Sort(names)
			advice = append(advice, fmt.Sprintf(format, names))
		}
	}
	about(func(g Group) bool { return g.Rejoined }, "The groups %q were still running, so their members must join again. Restart them if they do not continue.")
	if i := slices.IndexFunc(r.Groups, func(g Group) bool { return g.Unfenced != nil }); i >= 0 {
		about(func(g Group) bool { return g.Unfenced != nil }, "The groups %q may skip new records if they have kept running. "+
			"Stop such a group, and move each offset that is above END back to END with seedlog group seek. Leave its lower offsets as they are.")
		advice[len(advice)-1] += fmt.Sprintf(" Their members could not be made to join again: %v", r.Groups[i].Unfenced)
	}
	if r.Kind == Undelete {
		about(func(g Group) bool { return g.Type == Streams },
			"Stop the streams groups %q, and delete their local state, because it can hold the results of lost records.")
		about(func(g Group) bool { return g.Type == Share && g.Running && r.Planned }, "Stop the share groups %q before the undelete.")
	}
	if len(r.Idle) > 0 {
		var names []string
		for _, name := range slices.Sorted(slices.Values(r.Idle)) {
			names = append(names, strconv.Quote(name))
		}
		advice = append(advice, fmt.Sprintf("The groups %s have no members and no offsets. If they read the topics, they can skip new records, "+
			"so wait until seedlog group list shows them as Stable before you start the producers.", some(names)))
	}

	if r.Unchecked != nil {
		advice = append(advice, fmt.Sprintf("Could not check all groups for offsets that would skip new records: %v", r.Unchecked))
	}
	return advice
}

// String describes the risk, with a line for each command.
func (k Risk) String() string {
	if k.Reason == NoOffset {
		return k.withoutOffset()
	}

	var places []string
	var repeated int64
	for _, m := range k.Moves {
		places = append(places, fmt.Sprintf("%v=%d", m.Partition, m.From))
		repeated += m.End - m.To
	}
	text := fmt.Sprintf("Group %q has offsets beyond the end of their partitions, %s, and skips the new records below them. Stop it", k.Group, some(places))
	if k.Type == Streams {
		text += ", delete its local state"
	}
	if k.EndCommands == nil {
		return text + ", and run:" + indented(k.Commands)
	}
	return text + ", and choose one fix. If no producer has written there since the loss, run:" + indented(k.EndCommands) +
		fmt.Sprintf("\nOtherwise run this instead, which skips nothing, but repeats up to %d records:", repeated) + indented(k.Commands)
}

func (k Risk) withoutOffset() string {
	var places, ends []string
	for _, m := range k.Moves {
		places = append(places, m.Partition.String())
		if m.End != 0 {
			ends = append(ends, fmt.Sprintf("%v=%s", m.Partition, endText(m.End)))
		}
	}
	setting := "auto.offset.reset"
	if k.Type == Share {
		setting = "share." + setting
	}

	text := fmt.Sprintf("Group %q has no offset in %s. With %s=latest it can skip new records there. To prevent that, run while it is stopped:",
		k.Group, some(places), setting) + indented(k.Commands)
	if len(ends) > 0 {
		text += fmt.Sprintf("\nIt then gets all records there, also those that it has read before. To skip all records from before the loss, "+
			"read or not, give --to each partition's end instead: %s.", some(ends))
	}
	return text
}

// commands returns the command lines for moves that are sorted by partition. A command has one target, so partitions with the same
// target share a command.
func (r Recovery) commands(group string, moves []Move) (lines []string) {
	var targets []int64
	topics := map[int64][]string{}
	for _, m := range moves {
		list := topics[m.To]
		if list == nil {
			targets = append(targets, m.To)
		}
		if last := len(list) - 1; last >= 0 && strings.HasPrefix(list[last], m.Topic+":") {
			list[last] += fmt.Sprint(",", m.Index)
		} else {
			topics[m.To] = append(list, fmt.Sprintf("%s:%d", m.Topic, m.Index))
		}
	}

	for _, to := range targets {
		var flags []string
		for _, topic := range topics[to] {
			flags = append(flags, "--topic", topic)
		}
		position := strconv.FormatInt(to, 10)
		if to == 0 {
			position = "start"
		}
		lines = append(lines, r.Seek(group, append(flags, "--to", position)...))
	}
	return lines
}

// GeneralAdvice is for the readers that the cluster cannot name, such as those that keep their own offsets.
func (r Recovery) GeneralAdvice() (advice []string) {
	const (
		restart = "Restart the consumers. A running one can keep its position, and skip the new records below it."
		state   = "Kafka Streams must delete its local state, which can hold the results of lost records, and Debezium must take a new snapshot; see " +
			table + "."
		newGroups = "A group that has no offsets here follows auto.offset.reset. Give it some with seedlog group seek, or start it before the producers."
		// A commit looks right once new records have passed it.
		checkFirst = "Keep their producers and consumers stopped until seedlog cluster health succeeds, and fix the groups that it warns of. " +
			"It misses a group once new records have passed its offset. For other readers, see " + table + "."
	)
	add := func(applies bool, texts ...string) {
		if applies {
			advice = append(advice, texts...)
		}
	}
	remembered := slices.ContainsFunc(r.Logs, func(l Log) bool { return !l.Renamed })

	switch r.Kind {
	case Restore, Extraction:
		add(r.Kind == Restore && !r.Planned && remembered, restart, newGroups, state)
		add(r.Kind == Extraction && !r.Planned && len(r.Groups) > 0, "Before you copy records back to the original cluster, stop their consumers there. "+
			"A group that has lost its offsets follows auto.offset.reset, and can skip all of them.")
		add(remembered, r.gapAdvice()...)
		add(r.Transactional, "The old cluster had transactional producers, whose state is not restored. "+FlinkSinkAdvice)
		add(r.Schemas && !r.Planned, "Restart the producers that use the schema registry. They cache IDs, and would keep writing with those of lost schemas.")
	case ForcedPromotion:
		add(remembered, restart, newGroups, state, r.endsAdvice())
	case UncleanElection:
		add(remembered, restart, state, r.endsAdvice())
	case Undelete:
		add(remembered, "New records get the offsets from END on. Move readers that keep their own offsets, such as Flink, back to END if they had "+
			"read beyond it, and restart the clients that use franz-go. A stopped group that is newer than the backup follows auto.offset.reset. See "+
			table+".")
	case QuorumRecovery:
		add(true, "Partitions that lose records give their offsets to new records, which a group that had read further skips. "+checkFirst)
		if remembered { // these partitions have no replica left, so the place of their loss is known
			advice = append(advice, "A partition without a surviving replica begins again at offset 0 when its brokers are replaced. "+
				"Then run this for each group that has read such a partition, with the topics that it reads:"+indented(r.commands("GROUP", r.emptied())))
		}
	case ReplacedDisk:
		add(true, "If this replaces a lost disk, the partitions that had no other replica begin again at offset 0, and their groups skip new records. "+
			checkFirst)
	}
	return advice
}

// emptied returns a move to offset 0 for the first logs.
func (r Recovery) emptied() (moves []Move) {
	for _, l := range r.Logs {
		moves = append(moves, Move{Partition: l.Partition})
	}
	slices.SortFunc(moves, func(a, b Move) int { return a.compare(b.Partition) })
	return moves[:min(len(moves), shownMax)]
}

// gapAdvice refers to the columns END and NEXT in the report of a restore.
func (r Recovery) gapAdvice() []string {
	const skips = "Readers that keep their own offsets, such as Flink, skip new records if they had read beyond END. "
	hasGap := func(l Log) bool { return l.Next > 0 }
	switch {
	case slices.ContainsFunc(r.Logs, hasGap):
		advice := []string{"New records get the offsets from NEXT on. Readers that keep their own offsets, such as Flink, " +
			"can continue from any offset up to NEXT. Move a higher one back to END."}
		if slices.ContainsFunc(r.Logs, func(l Log) bool { return !hasGap(l) }) {
			advice = append(advice, "In a partition without NEXT, new records reuse the offsets from END on, so move any offset above END back to END.")
		}
		return advice
	case r.Planned:
		return []string{"New records reuse the offsets from END on. " + skips + "To prevent that, add " + suggestedGap + " on every node."}
	}
	return []string{"New records reuse the offsets from END on. " + skips + "Move them back to END. " +
		"Or, if no client has written to this cluster yet, restore again with " + suggestedGap + "; see docs/backup.md#leave-a-gap-in-the-offsets."}
}

// endsAdvice lists the ends, for the commands that print no table of them. It has a line for each topic.
func (r Recovery) endsAdvice() string {
	var lines []string
	unknown := false
	for i, l := range r.Logs {
		end := endText(l.End)
		unknown = unknown || l.End == Unknown
		if i > 0 && r.Logs[i-1].Topic == l.Topic {
			lines[len(lines)-1] += fmt.Sprintf(" %v=%s", l.Partition, end)
		} else {
			lines = append(lines, fmt.Sprintf("%v=%s", l.Partition, end))
		}
	}

	text := "New records reuse the offsets of the lost ones. If a reader keeps its own offsets, as Flink does, " +
		"move each that is above its partition's end back to that end:" + indented(lines)
	if unknown {
		text += "\nLook up the unknown ends with seedlog topic describe, before you start the producers."
	}
	return text
}

func endText(end int64) string {
	if end == Unknown {
		return "unknown"
	}
	return strconv.FormatInt(end, 10)
}

func indented(lines []string) string { return "\n  " + strings.Join(lines, "\n  ") }

func some(names []string) string {
	if len(names) > shownMax {
		return fmt.Sprintf("%v and %d more", names[:shownMax], len(names)-shownMax)
	}
	return fmt.Sprint(names)
}
