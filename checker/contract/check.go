package contract

import (
	"maps"
	"slices"
	"time"

	"seedlog/checker"
)

// Check checks the complete history of a run against the durability guarantees.
func Check(history []Op) checker.Verdict {
	j, partitions := newJudge(history)
	j.Count(checker.Contract, len(history))
	// A transaction that is visible in one partition must be visible in all. So first go through all partitions to
	// learn which transactions were seen, and only then check each log.
	var logs []*log
	for _, name := range slices.Sorted(maps.Keys(partitions)) {
		logs = append(logs, j.newLog(name, partitions[name]))
		j.checkOffsetSources(partitions[name])
	}
	for _, l := range logs {
		l.check()
		j.checkOffsetsStay(partitions[l.name])
		j.checkHandovers(partitions[l.name])
	}
	j.checkFatalErrors()
	j.checkResumption()
	return j.Verdict
}

type judge struct {
	checker.Verdict
	ops  map[Kind][]*Op
	txns map[string]*transaction
	// end is when the last operation returned.
	end time.Duration
}

// newJudge indexes a history. It also returns the operations of each partition.
func newJudge(history []Op) (*judge, map[string][]*Op) {
	j := &judge{ops: map[Kind][]*Op{}, txns: map[string]*transaction{}}
	partitions := map[string][]*Op{}
	for i := range history {
		op := &history[i]
		j.ops[op.Kind] = append(j.ops[op.Kind], op)
		j.end = max(j.end, op.Return)
		if op.Partition != "" {
			partitions[op.Partition] = append(partitions[op.Partition], op)
		}
	}
	j.endTransactions()
	return j, partitions
}

// transaction describes a transaction that the application tried to commit, and did not then abort.
type transaction struct {
	commit *Op
	// proof is the first operation whose result shows that the transaction committed, or nil.
	proof *Op
}

func (j *judge) endTransactions() {
	for _, op := range j.ops[CommitTxn] {
		if j.txns[op.Txn] == nil {
			j.txns[op.Txn] = &transaction{commit: op}
		}
		if op.OK {
			j.txns[op.Txn].proof = op
		}
	}
	for _, op := range j.ops[AbortTxn] {
		if op.OK {
			delete(j.txns, op.Txn)
		}
	}
}

// mayShow reports whether a read_committed read is allowed to return the data of the given write.
func (j *judge) mayShow(read, write *Op) bool {
	txn := j.txns[write.Txn]
	return write.Call <= read.Return && (write.Txn == "" || (txn != nil && txn.commit.Call <= read.Return))
}

// shows records that a read_committed read returned a write, which proves that the write's transaction
// committed.
func (j *judge) shows(read, write *Op) {
	if txn := j.txns[write.Txn]; txn != nil && (txn.proof == nil || read.Return < txn.proof.Return) {
		txn.proof = read
	}
}

// mayCommit reports whether a write is outside of transactions or in one that the application tried to commit.
func (j *judge) mayCommit(write *Op) bool { return write.Txn == "" || j.txns[write.Txn] != nil }

// committed reports whether a write is outside of transactions or in one that is known to have committed.
func (j *judge) committed(write *Op) bool {
	return write.Txn == "" || (j.txns[write.Txn] != nil && j.txns[write.Txn].proof != nil)
}

// checkFatalErrors checks that each fatal client error has one of two legitimate causes: a transaction that
// outlasted its timeout, or a newer producer with the same transactional ID.
func (j *judge) checkFatalErrors() {
	inits := j.ops[InitTxn]
	for _, op := range j.ops[Fatal] {
		own := slices.IndexFunc(inits, func(o *Op) bool { return o.Client == op.Client })
		replaced := own >= 0 && slices.ContainsFunc(inits, func(o *Op) bool {
			return o.TransactionalID == op.TransactionalID && o.Client != op.Client && o.Call <= op.Return && !o.precedes(inits[own])
		})
		if timedOut := op.Timeout > 0 && op.Return-op.Call >= op.Timeout; !replaced && !timedOut {
			j.Failf(checker.ClientsSurvive, op.Client, "died at %v without cause: %s", op.Return, op.Error)
		}
	}
}

func (j *judge) checkResumption() {
	if len(j.ops[Healed]) != 1 {
		j.Failf(checker.EverythingResumes, "history", "marks the end of the faults %d times", len(j.ops[Healed]))
		return
	}
	resumed := map[string]bool{}
	note := func(what string, ok bool, op *Op) {
		resumed[what] = resumed[what] || (ok && op.Call >= j.ops[Healed][0].Call)
	}
	for _, op := range j.ops[Send] {
		note("send to "+op.Partition, op.OK, op)
		note("final read of "+op.Partition, false, op)
	}
	for _, op := range j.ops[FinalRead] {
		note("final read of "+op.Partition, true, op)
	}
	for _, op := range j.ops[Commit] {
		note("commit of group "+op.Group, op.OK, op)
		note("offset fetch of group "+op.Group+" for "+op.Partition, false, op)
	}
	for _, op := range j.ops[Committed] {
		note("offset fetch of group "+op.Group+" for "+op.Partition, op.Current, op)
	}
	for _, op := range slices.Concat(j.ops[InitTxn], j.ops[CommitTxn]) {
		note("transaction of "+op.TransactionalID, op.OK && op.Kind == CommitTxn, op)
	}
	for _, what := range slices.Sorted(maps.Keys(resumed)) {
		if !resumed[what] {
			j.Failf(checker.EverythingResumes, "history", "no %s succeeded after the faults", what)
		}
	}
}
