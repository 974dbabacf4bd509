package cluster

import (
	"encoding/binary"
	"fmt"
	"slices"

	"seedlog/checker"
	"seedlog/checker/logfile"
)

// Changed checks I35 for a voter change that leader has just appended to the metadata log at offset. A leader
// may change the voters only once it knows that the previous voter set is committed. A majority of the
// previous voters must therefore have synced two batches: the first of the leader's epoch, and the one that
// holds the previous voter set.
//
// Committed batches are never removed, so the check is still valid if it runs late. A voter whose disk is gone
// cannot be checked, and counts as having both batches.
func (q *Quorum) Changed(leader int32, offset int64) {
	l := &q.logs[leader-1]
	at := countBelow(l.batches, offset)
	if at == 0 || (at < len(l.batches) && l.batches[at].Base > offset) {
		return // a snapshot has replaced the batch
	}
	epoch := l.batches[min(at, len(l.batches)-1)].Epoch
	before := q.voters
	named := -1
	first := -1
	for i := range l.batches[:at] {
		b := &l.batches[i]
		if b.Epoch == epoch && first < 0 {
			first = i
		}
		if !b.IsControl() || b.Last < q.from {
			continue
		}
		if records, err := b.Records(); err == nil {
			if v := votersIn(records); v != nil {
				before = v
				named = i
			}
		}
	}
	where := fmt.Sprintf("metadata log of node %d", leader)
	for _, need := range []struct {
		i    int
		what string
	}{{first, "the first batch of that epoch"}, {named, "the previous voter set"}} {
		if need.i < 0 {
			continue
		}
		b := &l.batches[need.i]
		if n := q.countSynced(before, b); n < len(before)/2+1 {
			q.v.Failf(checker.MetadataOnMajority, where,
				"the voter set changes at offset %d in epoch %d, but %s (offset %d) is durable on only %d of the voters %v",
				offset, epoch, need.what, b.Base, n, before)
			return
		}
	}
}

// Raised checks the batch that makes a static quorum dynamic by raising kraft.version to 1 (I35 in
// docs/internals/invariants.md). The given leader has just appended that batch at the given offset. The batch must begin
// with the kraft.version record, followed by a record of the configured voters with their actual directory
// ids. The two records must be in one batch so that no truncation separates them.
func (q *Quorum) Raised(leader int32, offset int64) {
	l := &q.logs[leader-1]
	at := countBelow(l.batches, offset)
	if at == len(l.batches) || l.batches[at].Base > offset {
		return // a snapshot has replaced the batch
	}
	records, err := l.batches[at].Records()
	if err != nil {
		return // other checks report unreadable batches
	}
	where := fmt.Sprintf("metadata log of node %d", leader)
	first := records[0]
	if len(first.Key) < 4 || binary.BigEndian.Uint16(first.Key[2:]) != 5 || len(first.Value) < 4 || binary.BigEndian.Uint16(first.Value[2:]) != 1 {
		q.v.Failf(checker.MetadataOnMajority, where, "the batch with the first voter set (offset %d) does not begin with kraft.version 1", offset)
	}
	named := votersIn(records)
	same := func(a, b Voter) bool { return a.ID == b.ID }
	if !slices.EqualFunc(named, q.initial, same) {
		q.v.Failf(checker.MetadataOnMajority, where, "the first voter set (offset %d) is %v, want the configured voters %v", offset, named, q.initial)
	}
	for _, v := range named {
		if v.Directory == (ID{}) || !q.Live(v) {
			q.v.Failf(checker.MetadataOnMajority, where, "voter %d is recorded at offset %d with directory id %x, which is not its own",
				v.ID, offset, v.Directory)
		}
	}
}

// Answered checks a voter change that has been acknowledged to the client (I35 in docs/internals/invariants.md). The
// last argument is true if the change added v, and false if it removed v. A majority of the new voters must
// have synced the change, so that no later election can undo it.
func (q *Quorum) Answered(v Voter, votes bool) {
	if slices.Contains(q.voters, v) == votes {
		return
	}
	for i := range q.logs {
		for j := range q.logs[i].batches {
			b := &q.logs[i].batches[j]
			if !b.IsControl() {
				continue
			}
			records, err := b.Records()
			if err != nil {
				continue
			}
			after := votersIn(records)
			if after != nil && slices.Contains(after, v) == votes && q.countSynced(after, b) > len(after)/2 {
				return
			}
		}
	}
	q.v.Failf(checker.MetadataOnMajority, "metadata log",
		"a voter change was acknowledged (voter %d, directory id %x, added: %v), but is not durable on a majority; the voters are %v",
		v.ID, v.Directory, votes, q.voters)
}

// countSynced counts the voters that have synced a batch. Voters whose disks are gone count too.
func (q *Quorum) countSynced(voters []Voter, b *logfile.Batch) (n int) {
	for _, v := range voters {
		if !q.Live(v) {
			n++
			continue
		}
		l := &q.logs[v.ID-1]
		i := countBelow(l.batches, b.Base)
		there := i < len(l.batches) && l.batches[i].Base == b.Base && l.batches[i].Epoch == b.Epoch && l.durable > b.Last
		if there || l.start > b.Base {
			n++
		}
	}
	return n
}
