package backup

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"seedlog/checker"
	"seedlog/checker/contract"
	"seedlog/checker/internal/lifetime"
)

// Check compares a restored cluster with the history.
func Check(h *History, r *Restore) checker.Verdict {
	j := newJudge(h, r)
	for _, name := range slices.Sorted(maps.Keys(r.Logs)) {
		j.checkOrigins(name)
		j.checkDeletions(name)
	}
	j.findIncompleteTransactions()
	for _, w := range j.sends {
		j.checkSend(w)
	}
	j.checkOffsets()
	j.checkPipelines()
	return j.Verdict
}

// CheckKept checks that the backup still has the records that the cluster may have lost, as in an unclean
// election. The backup keeps such records as a separate version of the topic (NAME@N in docs/backup-reference.md). The
// last argument holds a restore of each version. Together, these must have the records that were acknowledged
// before r.Complete. CheckKept ignores transactions and compacted topics, because a version may hold only a
// part of a log.
func CheckKept(h *History, r *Restore, restored []Contents) checker.Verdict {
	j := newJudge(h, r)
	for _, w := range j.sends {
		if w.Txn != "" || w.Record.Key != "" || j.due(w.committed()) == never || !j.missing(w) {
			continue
		}
		j.Count(checker.RestoredRecords, 1)
		if !slices.ContainsFunc(restored, func(c Contents) bool {
			return slices.ContainsFunc(c.Logs[w.Partition].Records, w.matches)
		}) {
			j.Failf(checker.BackupComplete, w.Partition, "%v was backed up, but no version of the topic has it any more", w)
		}
	}
	return j.Verdict
}

type judge struct {
	checker.Verdict
	h *History
	r *Restore

	sends   []*write
	byID    map[string]*write
	byKey   map[key][]*write
	commits map[Position][]*write
	topics  map[string]*lifetime.Topic
	// beforeBase holds the sends from before History.Base.Since, by record ID. The checks expect the contents of
	// History.Base in their place.
	beforeBase map[string]*write
	// deletedBeforeBase has the highest offset below which a deletion was requested before then, by partition.
	deletedBeforeBase map[string]int64
}

// key is a record key in one partition.
type key struct{ partition, key string }

// write is a record or a group offset that an application has written.
type write struct {
	contract.Op
	txn *transaction // nil outside of transactions
	// restored is true if consumers find the record in the restored cluster.
	restored bool
}

type transaction struct {
	// commit is nil if the application never tried to commit, or if it aborted afterwards.
	commit *contract.Op
	// shown is one of the transaction's records that was restored, and lacking is one that is missing. Both may be
	// nil.
	shown, lacking *write
}

// committed returns when the application learned that the write was committed, or never.
func (w *write) committed() time.Duration {
	op := &w.Op
	if w.txn != nil {
		op = w.txn.commit
	}
	if op == nil || !op.OK || !w.OK {
		return never
	}
	return op.Return
}

// matches reports whether r is the record that w has sent.
func (w *write) matches(r contract.Record) bool {
	if w.Record.Offset < 0 {
		r.Offset = w.Record.Offset
	}
	return r == w.Record
}

func newJudge(h *History, r *Restore) *judge {
	j := &judge{
		h: h, r: r, byID: map[string]*write{}, byKey: map[key][]*write{}, commits: map[Position][]*write{},
		topics: map[string]*lifetime.Topic{}, beforeBase: map[string]*write{}, deletedBeforeBase: map[string]int64{},
	}
	txns := map[string]*transaction{}
	for _, op := range h.Ops {
		if op.Txn != "" && txns[op.Txn] == nil {
			txns[op.Txn] = new(transaction)
		}
		switch w := (&write{Op: op, txn: txns[op.Txn]}); {
		case op.Call < h.Base.Since && op.Kind == contract.Delete:
			j.deletedBeforeBase[op.Partition] = max(j.deletedBeforeBase[op.Partition], op.Offset)
		case op.Call < h.Base.Since:
			j.beforeBase[op.Record.ID] = w
		case op.Call > r.Read.To:
		case op.Kind == contract.Send, op.Kind == contract.Commit:
			j.add(w)
		case op.Kind == contract.Delete:
			j.lifetimes(op.Partition).Delete(op.Offset, lifetime.NewRequest(op.Call, op.Return, op.OK))
		case op.Kind == contract.CommitTxn:
			w.txn.commit = &w.Op
		case op.Kind == contract.AbortTxn && op.OK:
			w.txn.commit = nil
		}
	}
	j.addBase()
	return j
}

// addBase adds an acknowledged write for each record and group offset in History.Base.
func (j *judge) addBase() {
	base := &j.h.Base
	for _, name := range slices.Sorted(maps.Keys(base.Logs)) {
		for _, r := range base.Logs[name].Records {
			sent := cmp.Or(j.beforeBase[r.ID], new(write)).Call
			j.add(&write{Op: contract.Op{Kind: contract.Send, Partition: name, Record: r, Call: sent, Return: base.Since, OK: true}})
		}
	}
	for at, offset := range base.Offsets { //order: each position has its own list
		j.add(&write{Op: contract.Op{Kind: contract.Commit, Group: at.Group, Partition: at.Partition, Offset: offset, Return: base.Since, OK: true}})
	}
}

func (j *judge) add(w *write) {
	if at := (Position{w.Group, w.Partition}); w.Kind == contract.Commit {
		j.commits[at] = append(j.commits[at], w)
		return
	}
	j.sends = append(j.sends, w)
	j.byID[w.Record.ID] = w
	if k := (key{w.Partition, w.Record.Key}); k.key != "" {
		j.byKey[k] = append(j.byKey[k], w)
	}
}

func topicName(partition string) string { return partition[:strings.LastIndexByte(partition, '-')] }

func (j *judge) topic(partition string) *Topic {
	return cmp.Or(j.h.Topics[topicName(partition)], new(Topic))
}

func (j *judge) lifetimes(partition string) *lifetime.Log {
	name := topicName(partition)
	if j.topics[name] == nil {
		j.topics[name] = j.h.lifetimeOf(name)
	}
	return j.topics[name].Partition(partition)
}

// included reports whether the restore is meant to return a partition's records.
func (j *judge) included(partition string) bool {
	return !j.topic(partition).OptedOut && (len(j.r.Topics) == 0 || slices.Contains(j.r.Topics, topicName(partition)))
}

// due returns the time by which a write that was acknowledged at the given time must have been in the backup.
// It returns the constant never if the restore is allowed to lack the write.
func (j *judge) due(acknowledged time.Duration) time.Duration {
	if acknowledged < j.r.Complete {
		return min(j.r.Read.To, j.dueInCalm(acknowledged))
	}
	return j.dueInCalm(acknowledged)
}

// dueInCalm is like due, but ignores Restore.Complete. It relies only on the guarantee that a write is backed
// up within two intervals while there are no faults (Restore.Calm).
func (j *judge) dueInCalm(acknowledged time.Duration) time.Duration {
	if at := max(acknowledged, j.r.Calm.From) + 2*j.h.Interval; at <= min(j.r.Calm.To, j.r.Read.From) {
		return at
	}
	return never
}

// mayCount reports whether w may appear as committed in the restored cluster. A transactional write may do so
// only if the application tried to commit the transaction, and the restore lacks none of its records.
func (w *write) mayCount() bool { return w.txn == nil || (w.txn.commit != nil && w.txn.lacking == nil) }
