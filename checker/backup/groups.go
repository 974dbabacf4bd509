package backup

import (
	"cmp"
	"maps"
	"slices"

	"seedlog/checker"
)

// checkOffsets checks each group's restored offsets against the group's commits.
func (j *judge) checkOffsets() {
	for _, at := range slices.SortedFunc(maps.Keys(j.commits), func(a, b Position) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Partition, b.Partition))
	}) {
		if j.included(at.Partition) {
			j.checkOffset(at)
		}
	}
}

func (j *judge) checkOffset(at Position) {
	j.Count(checker.RestoredOffsets, 1)
	offset, exists := j.r.Offsets[at]
	// Find the commits that could have produced the restored offset. A restore lowers any offset that is beyond
	// the restored log's end to that end, and raises one that is below its start.
	origins := slices.DeleteFunc(slices.Clone(j.commits[at]), func(w *write) bool {
		return !exists || !w.mayCount() || !j.restoresAs(at, w.Offset, offset)
	})
	if start := j.r.Starts[at.Partition]; exists && offset < start {
		j.Failf(checker.RestoreConsistent, at.Partition, "group %s has the offset %d, so with auto.offset.reset=latest it skips the records from %d on",
			at.Group, offset, start)
	}
	if exists && len(origins) == 0 {
		j.Failf(checker.RestoreConsistent, at.Partition, "group %s has the offset %d, which no restored transaction or commit has set", at.Group, offset)
		return
	}
	for _, w := range j.commits[at] {
		switch {
		case slices.ContainsFunc(origins, func(o *write) bool { return !o.OK || o.Return > w.Call }):
			continue // the offset comes from w or from a commit that may be later
		case w.txn != nil && w.txn.shown != nil:
			j.Failf(checker.RestoreConsistent, at.Partition, "%v is restored without %v: the offset is %d", w.txn.shown, w, offset)
		case j.due(w.committed()) != never:
			j.Failf(checker.BackupComplete, at.Partition, "%v succeeded at %v, but the restored offset is %d", w, w.committed(), offset)
		}
	}
}

// restoresAs reports whether a restore may turn a committed offset into the restored one. A restore that skips input
// must say so.
func (j *judge) restoresAs(at Position, committed, restored int64) bool {
	if min(committed, j.r.Logs[at.Partition].End) == restored {
		return true
	}
	return restored == j.r.Starts[at.Partition] && slices.Contains(j.r.Gone[at], Range{committed, restored})
}

// checkPipelines checks the pipelines, applications that consume records and produce output from them. If
// transactional output is restored, its input record must be restored too. If output is lost, the restored
// group must consume its input again.
func (j *judge) checkPipelines() {
	// A pipeline may process one input several times. One of the resulting records in each partition is enough.
	type result struct {
		Input
		partition string
	}
	present := map[result]bool{}
	for _, w := range j.sends {
		if in, derived := j.h.Inputs[w.Record.ID]; derived && w.mayCount() && !j.missing(w) {
			present[result{in, w.Partition}] = true
		}
	}
	for _, w := range j.sends {
		in, derived := j.h.Inputs[w.Record.ID]
		if !derived || !j.included(in.Partition) || !j.included(w.Partition) {
			continue
		}
		switch source := j.byID[in.Record.ID]; {
		case source == nil:
		case w.restored && w.txn != nil && j.missing(source):
			j.Failf(checker.RestoreConsistent, in.Partition, "%v is restored without its input, %v", w, source)
		case w.committed() != never && !present[result{in, w.Partition}] && j.skips(in, source):
			j.Failf(checker.RestoreConsistent, in.Partition, "group %s skips offset %d, but the output %v is lost", in.Group, in.Record.Offset, w)
		}
	}
}

// skips reports whether the restored group would never consume the given input record again. source is the
// send that wrote that record.
func (j *judge) skips(in Input, source *write) bool {
	// A record that its consumer has deleted (Topic.Purged) and that the restore does not return is skipped too.
	// That does not apply if the record's send was too recent to be due in the backup: the upstream pipeline will
	// then write it again.
	purged := j.topic(in.Partition).Purged && in.Record.Offset < j.r.Logs[in.Partition].Start && j.due(source.committed()) != never
	named := slices.ContainsFunc(j.r.Gone[in.Position], func(r Range) bool { return r.contains(in.Record.Offset) })
	return (purged && !j.unreadable(source)) || (in.Record.Offset < j.r.Offsets[in.Position] && !named)
}
