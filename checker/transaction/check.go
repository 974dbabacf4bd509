package transaction

import (
	"cmp"
	"maps"
	"slices"

	"seedlog/checker"
)

// judge holds the outcome of transactions according to the final logs.
type judge struct {
	*History
	checker.Verdict
	visible   map[string][]Record // the committed records of each log that is not compacted
	committed map[*Txn]bool       // at least one of the transaction's records is committed
	excused   map[*Txn]bool       // a permitted data loss may have changed the outcome; see History.Excused
}

// Check checks the history against the final logs of the uncompacted partitions and of __transaction_state.
func (h *History) Check(data, state []Log) checker.Verdict {
	j := h.newJudge(h.affectedByLoss)
	for _, log := range data {
		j.replay(log)
	}
	for _, x := range h.txns {
		if x.wrote > 0 {
			j.count(checker.Transactions, x.judged || !j.excused[x])
		}
		j.checkAtomic(x)
	}
	for i, p := range h.polls {
		j.count(checker.CommittedPolls, j.checkPoll(p) || h.judgedPolls[i])
	}
	j.checkCycles()
	j.checkOffsets(j.Offsets)
	j.checkTables()
	j.checkStateLogs(state)
	return j.Verdict
}

func (h *History) newJudge(excused func(*Txn) bool) *judge {
	j := &judge{History: h, visible: map[string][]Record{}, committed: map[*Txn]bool{}, excused: map[*Txn]bool{}}
	for _, x := range h.txns {
		j.excused[x] = excused(x)
	}
	return j
}

// count adds one operation to the tally of check c. If judged is false, it is tallied as skipped because of
// lost records.
func (j *judge) count(c checker.Check, judged bool) {
	j.Count(c, 1)
	if !judged {
		j.Excuse(c, checker.LossWindow)
	}
}

// replay reads a final log in order, and uses its commit and abort markers to work out which records are
// committed.
func (j *judge) replay(log Log) {
	var visible []Record
	open := map[int64][]Record{}
	stored := map[string]bool{}
	for _, b := range log.Batches {
		pending := open[b.ProducerID]
		if m, ok := b.Marker(); ok {
			if m.Commit {
				visible = append(visible, pending...)
			}
			delete(open, b.ProducerID)
			continue
		}
		records, err := b.Records()
		if err != nil {
			j.Failf(checker.OffsetsContiguous, log.Name, "offset %d: %v", b.Base, err)
		}
		for _, r := range records {
			value := string(r.Value)
			if stored[value] && !j.lost(value) {
				j.Failf(checker.SequencesContiguous, log.Name, "record %s is stored again at offset %d", value, r.Offset)
			}
			if len(pending) > 0 && j.writers[pending[len(pending)-1].Value] != j.writers[value] && !j.lost(pending[len(pending)-1].Value) && !j.lost(value) {
				j.Failf(checker.MarkersMatchDecision, log.Name, "%v, open since offset %d, has no marker before %v writes at offset %d",
					j.writers[pending[0].Value], pending[0].Offset, j.writers[value], r.Offset)
			}
			stored[value] = true
			pending = append(pending, Record{r.Offset, string(r.Key), value})
			open[b.ProducerID] = pending
		}
	}
	for _, id := range slices.Sorted(maps.Keys(open)) {
		if i := slices.IndexFunc(open[id], func(r Record) bool { return !j.lost(r.Value) }); i >= 0 {
			j.Failf(checker.TransactionsEnd, log.Name, "%v (producer %d) is still open from offset %d", j.writers[open[id][i].Value], id, open[id][i].Offset)
		}
	}
	slices.SortFunc(visible, func(a, b Record) int { return cmp.Compare(a.Offset, b.Offset) })
	for _, r := range visible {
		j.committed[j.writers[r.Value]] = true
	}
	j.visible[log.Name] = visible
}

// lost reports whether data loss may have changed the outcome of the transaction that wrote value; see
// [History.Excused].
func (j *judge) lost(value string) bool { return j.excused[j.writers[value]] }

// between returns the records whose offsets are in [from, next). The input must be sorted by offset.
func between(records []Record, from, next int64) []Record {
	at := func(offset int64) int {
		i, _ := slices.BinarySearchFunc(records, offset, func(r Record, o int64) int { return cmp.Compare(r.Offset, o) })
		return i
	}
	return records[at(from):at(next)]
}

func (j *judge) checkAtomic(x *Txn) {
	switch {
	case j.excused[x]:
	case j.committed[x] && x.Outcome == Aborted:
		j.Failf(checker.MarkersMatchDecision, x.String(), "is committed, although its producer never requested a commit")
	case !j.committed[x] && x.Outcome == Committed:
		j.Failf(checker.MarkersMatchDecision, x.String(), "is not committed, though the commit was acknowledged")
	case j.committed[x]:
		for _, w := range x.Writes {
			if visible, ok := j.visible[w.Log]; ok && !slices.Contains(between(visible, w.Offset, w.Offset+1), w.Record) {
				j.Failf(checker.NoTornTransaction, x.String(), "is committed without its record at offset %d of %s", w.Offset, w.Log)
			}
		}
	}
}

// checkPoll checks that p returned exactly the committed records of its range. It returns false if it had to
// skip some records because of a permitted loss.
func (j *judge) checkPoll(p Poll) bool {
	partly := false // whether some records were skipped because of a permitted loss
	for _, r := range p.Records {
		if x := j.writers[r.Value]; j.excused[x] {
			partly = partly || j.visible[p.Log] == nil
		} else if !j.committed[x] {
			j.Failf(checker.NoFailedWriteStored, p.Log, "offset %d was read, but %v is aborted", r.Offset, x)
		} else if j.early[r.Value] {
			j.Failf(checker.ReadCommittedExact, p.Log, "offset %d was read while %v was open", r.Offset, x)
		}
	}
	if p.LastStable > p.HighWatermark || p.Next > max(p.From, p.LastStable) {
		j.Failf(checker.ReadCommittedExact, p.Log, "a poll reached offset %d with last stable offset %d and high watermark %d",
			p.Next, p.LastStable, p.HighWatermark)
	}
	if visible, ok := j.visible[p.Log]; ok {
		got, want := p.Records, between(visible, p.From, p.Next)
		if end, old := j.keptEnd(p); old {
			all := len(got) + len(want)
			gone := func(r Record) bool { return r.Offset >= end || j.lost(r.Value) }
			got, want = slices.DeleteFunc(slices.Clone(got), gone), slices.DeleteFunc(slices.Clone(want), gone)
			partly = len(got)+len(want) < all
		}
		if !slices.Equal(got, want) {
			j.Failf(checker.ReadCommittedExact, p.Log, "a poll of [%d, %d) returned %v, want the committed records %v", p.From, p.Next, got, want)
		}
	}
	return !partly
}

// checkCycles checks for Adya's anomaly G1c: a cycle of transactions in which each read a record of the next.
// It ignores the order of writes, because Kafka lets the writes of transactions interleave.
func (j *judge) checkCycles() {
	done := map[*Txn]bool{nil: true}
	var visit func(path []*Txn, x *Txn)
	visit = func(path []*Txn, x *Txn) {
		if done[x] || j.excused[x] {
			return
		}
		if i := slices.Index(path, x); i >= 0 {
			j.Failf(checker.NoReadCycle, x.String(), "the transactions %v form a cycle: each read a record of the next", path[i:])
			return
		}
		for _, r := range x.Reads {
			visit(append(path, x), j.writers[r.Value])
		}
		done[x] = true
	}
	for _, x := range j.txns {
		visit(nil, x)
	}
}

// checkOffsets checks that each committed transaction began consuming at the offset that its predecessor with
// the same transactional id had committed. Transactions of one id cannot overlap, so their start order is
// their commit order. The argument maps each transactional id to its committed offset at the end of the run.
// checkOffsets returns the transactions that it could check.
func (j *judge) checkOffsets(final map[string]int64) (judged []*Txn) {
	// possible lists, by transactional id, the values that the committed offset may have: the offset sent by the
	// last committed transaction, and those sent by later transactions whose outcome a loss made uncertain.
	possible := map[string][]int64{}
	for _, x := range j.txns {
		possible[x.ID] = []int64{-1}
	}
	expect := func(id, reader string, got int64) {
		want, ok := possible[id]
		if !ok {
			want = []int64{-1}
		}
		if !slices.Contains(want, got) && (got >= 0 || !j.excuseMissingOffset(id)) {
			j.Failf(checker.OffsetsLinearizable, id, "%s found offset %d; the last committed transaction stored %d", reader, got, want)
		}
	}
	for _, x := range j.txns {
		if !x.Consumes {
			continue
		}
		if j.excused[x] || j.offsetSpoiled(x) {
			if x.Outcome != Aborted || j.committed[x] { // an aborted transaction is never checked, so do not tally it as skipped
				j.count(checker.TxnOffsets, x.offsetJudged)
			}
			possible[x.ID] = append(possible[x.ID], x.To)
		} else if j.committed[x] {
			j.Count(checker.TxnOffsets, 1)
			expect(x.ID, x.String(), x.From)
			possible[x.ID] = []int64{x.To}
			judged = append(judged, x)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(final)) {
		j.Count(checker.TxnOffsets, 1)
		expect(id, "the final reader", final[id])
	}
	return judged
}

// excuseMissingOffset reports whether a group's committed offset is allowed to be missing, because the group's
// log lost records. If so, it counts the check as skipped.
func (j *judge) excuseMissingOffset(group string) bool {
	return j.OffsetsCut != nil && j.OffsetsCut(group) && j.Excuse(checker.TxnOffsets, checker.CutCompactedLog)
}

func (j *judge) checkTables() {
	for _, log := range slices.Sorted(maps.Keys(j.Tables)) {
		got, want := map[string]Record{}, map[string]Record{}
		for _, r := range j.Tables[log] {
			got[r.Key] = r
		}
		var uncertain []*Write
		for _, x := range j.txns {
			for _, w := range x.Writes {
				if w.Log == log && j.excused[x] {
					uncertain = append(uncertain, w)
				} else if w.Log == log && j.committed[x] && w.Offset >= want[w.Key].Offset {
					want[w.Key] = w.Record
				}
			}
		}
		if stored, ok := j.committedIn(log); ok {
			uncertain = nil // nothing is uncertain: the markers in the log show which transactions committed
			for _, r := range stored {
				if j.lost(r.Value) && r.Offset >= want[r.Key].Offset {
					want[r.Key] = r
				}
			}
		}
		gone := map[string]bool{}
		for _, w := range uncertain {
			if !gone[w.Key] && (w.Offset >= want[w.Key].Offset || w.Value == got[w.Key].Value) {
				gone[w.Key] = j.Excuse(checker.Tables, checker.LossWindow)
				delete(got, w.Key)
				delete(want, w.Key)
			}
		}
		j.Count(checker.Tables, len(want)+len(gone))
		if !maps.Equal(got, want) {
			j.Failf(checker.CompactionKeepsLatest, log, "the latest records by key are %v, want the committed records %v", got, want)
		}
	}
}

// committedIn returns the committed records that were ever appended to the named compacted log. ok is false if
// they are not known, or if a new leader lost records: compaction may already have removed older values in
// favor of the lost ones.
func (j *judge) committedIn(name string) (records []Record, ok bool) {
	i := slices.IndexFunc(j.TableLogs, func(log Log) bool { return log.Name == name })
	if i < 0 || slices.ContainsFunc(j.logLosses(name), func(l checker.Loss) bool { return l.Epoch > 0 }) {
		return nil, false
	}
	table := j.newJudge(func(*Txn) bool { return true })
	table.replay(j.TableLogs[i])
	return table.visible[name], true
}
