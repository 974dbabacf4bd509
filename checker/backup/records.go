package backup

import (
	"cmp"
	"slices"

	"seedlog/checker"
	"seedlog/checker/contract"
	"seedlog/checker/internal/lifetime"
)

// checkOrigins checks that an application has committed each restored record of a partition, at the same offset.
func (j *judge) checkOrigins(name string) {
	for _, r := range j.r.Logs[name].Records {
		switch w := j.byID[r.ID]; {
		case !j.included(name):
			j.Failf(checker.BackupComplete, name, "has the record %+v, although the topic opted out or was not selected", r)
		case w == nil && j.removedFromBase(name, r):
		case w == nil || w.Partition != name || !w.matches(r) || w.restored:
			j.Failf(checker.BackupComplete, name, "has the record %+v, which the original cluster did not have at that offset", r)
		case !w.mayCount():
			j.Failf(checker.RestoreConsistent, name, "%v is restored, but its transaction was never committed", w)
		default:
			w.restored = true
			w.Record.Offset = r.Offset
			if w.txn != nil {
				w.txn.shown = w
			}
		}
	}
}

// removedFromBase reports whether r is an older record that deletion or compaction may have removed before
// History.Base was read.
func (j *judge) removedFromBase(name string, r contract.Record) bool {
	if w := j.beforeBase[r.ID]; w == nil || w.Partition != name {
		return false
	}
	base, exists := j.h.Base.Logs[name]

	// A record that was deleted before its backup leaves an unused offset in the base. If the rest of its batch was backed
	// up, the pack has it too, and a restore of deleted records may return it.
	unused := r.Offset < base.End && !slices.ContainsFunc(base.Records, func(o contract.Record) bool { return o.Offset == r.Offset })
	if j.r.Deleted && unused && r.Offset < j.deletedBeforeBase[name] && j.beforeBase[r.ID].matches(r) {
		return true
	}

	// The base is read from any replica, but its start from the leader. A follower applies retention by itself, and can be ahead.
	first := base.End
	if len(base.Records) > 0 {
		first = base.Records[0].Offset
	}
	expired := j.topic(name).Retention > 0 && r.Offset < first
	return !exists || r.Offset < base.Start || expired || (r.Key != "" && (r.Tombstone || len(j.r.Unreadable[name]) > 0 ||
		slices.ContainsFunc(j.r.Logs[name].Records, func(o contract.Record) bool { return o.Key == r.Key && o.Offset > r.Offset })))
}

// checkDeletions checks that deleted topics and records return only on request.
func (j *judge) checkDeletions(name string) {
	// The backup has each deletion that was acknowledged two calm intervals before the restore.
	backedUp := min(j.r.Calm.To, j.r.Read.From) - 2*j.h.Interval
	if j.r.Deleted || !j.included(name) || backedUp < j.r.Calm.From {
		return
	}

	view := j.lifetimes(name).During(int64(backedUp)+1, int64(j.r.Read.To))
	if view.TopicDeleted && len(j.r.Topics) == 0 {
		j.Failf(checker.BackupComplete, name, "is restored, although its topic was deleted by %v", backedUp)
	}
	if start := j.r.Logs[name].Start; start < view.DeletedBelow {
		j.Failf(checker.BackupComplete, name, "starts at %d, although the records below %d were deleted by %v", start, view.DeletedBelow, backedUp)
	}
}

// findIncompleteTransactions sets transaction.lacking for each transaction that has a record missing from the
// restore. It repeats until nothing changes: once a transaction is found incomplete, its tombstones no longer
// explain other records' absence as compaction, which may make further transactions incomplete.
func (j *judge) findIncompleteTransactions() {
	for found := true; found; {
		found = false
		for _, w := range j.sends {
			if w.txn != nil && w.mayCount() && j.missing(w) {
				w.txn.lacking = w
				found = true
			}
		}
	}
}

// checkSend reports a violation if the record sent by w is missing from the restore, although the backup's
// guarantees require it.
func (j *judge) checkSend(w *write) {
	j.Count(checker.RestoredRecords, 1)
	switch {
	case w.restored:
	case j.unreadable(w) && w.mayCount() && !j.deleted(w):
		j.Excuse(checker.RestoredRecords, checker.DamagedBackup)
	case j.leavesHole(w) && j.r.Gaps != nil && !slices.ContainsFunc(j.r.Gaps[w.Partition], w.mayBeIn):
		j.Failf(checker.BackupComplete, w.Partition, "%v is missing between other restored records, and the report does not list it", w)
	case !j.missing(w):
	case w.txn != nil && w.txn.shown != nil:
		j.Failf(checker.RestoreConsistent, w.Partition, "%v is missing, but %v is restored", w, w.txn.shown)
	case j.due(w.committed()) != never:
		j.Failf(checker.BackupComplete, w.Partition, "%v was committed at %v, but is missing from the restored offsets %v",
			w, w.committed(), j.r.Logs[w.Partition].Range)
	case j.leavesHole(w):
		j.Failf(checker.BackupComplete, w.Partition, "%v is missing between other restored records", w)
	}
}

// leavesHole reports whether an absent record lies within the restored log, and neither an abort nor compaction can hide it.
func (j *judge) leavesHole(w *write) bool {
	return w.txn == nil && w.OK && w.Record.Key == "" && j.included(w.Partition) && j.r.Logs[w.Partition].contains(w.Record.Offset)
}

func (w *write) mayBeIn(r Range) bool { return w.Record.Offset < 0 || r.contains(w.Record.Offset) }

// missing reports whether the restore lacks a record, although the record was neither deleted, compacted nor
// listed as unreadable.
func (j *judge) missing(w *write) bool {
	return !w.restored && j.included(w.Partition) && !j.unreadable(w) && !j.deleted(w) && !j.compacted(w)
}

func (j *judge) unreadable(w *write) bool {
	transactional := cmp.Or(j.beforeBase[w.Record.ID], w).txn != nil
	return slices.ContainsFunc(j.r.Unreadable[w.Partition], w.mayBeIn) || (transactional && slices.ContainsFunc(j.r.Undecided[w.Partition], w.mayBeIn))
}

func (j *judge) recordOf(w *write) *lifetime.Record {
	return &lifetime.Record{
		Request: lifetime.NewRequest(w.Call, w.Return, w.OK),
		Offset:  max(w.Record.Offset, 0), Unplaced: w.Record.Offset < 0, Timestamp: int64(w.Call - j.h.Skew),
	}
}

// deleted reports whether a deletion allows the restore to lack a record.
func (j *judge) deleted(w *write) bool {
	at := j.lifetimes(w.Partition).DeletableAt(j.recordOf(w))
	recoverable := j.r.Deleted && int64(j.due(w.committed())) <= at && j.h.keeps(at, j.r.Read.To)
	return at <= int64(j.r.Read.To) && !recoverable
}

// compacted reports whether compaction explains the absence of a record. Either the restore has a later record
// with the same key, or a tombstone has expired together with all earlier records of the key.
func (j *judge) compacted(w *write) bool {
	same := j.byKey[key{w.Partition, w.Record.Key}]
	keyRestored := slices.ContainsFunc(same, func(o *write) bool { return o.restored })
	return slices.ContainsFunc(same, func(o *write) bool {
		if o != w && !j.recordOf(o).MayFollow(j.recordOf(w)) {
			return false
		}
		expired := o.Record.Tombstone && !keyRestored && o.Record.Offset < j.r.Logs[w.Partition].End
		return o.restored || j.unreadable(o) || (expired && o.mayCount())
	})
}
