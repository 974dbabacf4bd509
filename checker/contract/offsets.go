package contract

import (
	"slices"

	"seedlog/checker"
)

// sources returns the commits in ops that could have written the offset that fetch returned. All of ops belong
// to one partition.
func (j *judge) sources(fetch *Op, ops []*Op) (commits []*Op) {
	for _, op := range ops {
		if op.Kind == Commit && op.Group == fetch.Group && op.Offset == fetch.Offset && j.mayShow(fetch, op) {
			commits = append(commits, op)
		}
	}
	return commits
}

// checkOffsetSources checks, for the ops of one partition, that every offset returned by an offset fetch had
// been committed by that group.
func (j *judge) checkOffsetSources(ops []*Op) {
	for _, fetch := range ops {
		if fetch.Kind != Committed || fetch.Offset < 0 {
			continue
		}
		switch commits := j.sources(fetch, ops); len(commits) {
		case 0:
			j.Failf(checker.OffsetsStay, fetch.Partition, "group %s has offset %d at %v, which was never committed or whose transaction was not",
				fetch.Group, fetch.Offset, fetch.Return)
		case 1:
			j.shows(fetch, commits[0])
		}
	}
}

// checkOffsetsStay checks, for the ops of one partition, that no offset fetch returned a value that a newer
// commit had overwritten before the fetch began.
func (j *judge) checkOffsetsStay(ops []*Op) {
	for _, fetch := range ops {
		if fetch.Kind != Committed || !fetch.Current {
			continue
		}
		var last *Op
		for _, op := range ops {
			if op.Kind != Commit || op.Group != fetch.Group || !op.precedes(fetch) || !j.committed(op) {
				continue
			}
			if (op.Txn == "" || j.txns[op.Txn].proof.Return < fetch.Call) && (last == nil || op.Call > last.Call) {
				last = op
			}
		}
		if last != nil && !slices.ContainsFunc(j.sources(fetch, ops), func(op *Op) bool { return !op.precedes(last) }) {
			j.Failf(checker.OffsetsStay, fetch.Partition, "group %s has offset %d at %v, but %s committed %d at %v",
				fetch.Group, fetch.Offset, fetch.Return, last.Client, last.Offset, last.Return)
		}
	}
}

// checkHandovers checks, for the ops of one partition, that each new owner starts from the last offset that its
// predecessors ever commit. A zombie's commit must be refused, and an open transaction must hold the new owner back
// (KIP-447). Otherwise both process the same records.
func (j *judge) checkHandovers(ops []*Op) {
	for _, fetch := range ops {
		if fetch.Kind != Committed || fetch.Generation == 0 {
			continue
		}
		sources := j.sources(fetch, ops)
		for _, op := range ops {
			earlier := op.Kind == Commit && op.Group == fetch.Group && op.Client != fetch.Client && op.Generation > 0 && op.Generation < fetch.Generation
			if earlier && op.OK && j.committed(op) && !slices.ContainsFunc(sources, func(o *Op) bool { return !o.precedes(op) }) {
				j.Failf(checker.AtomicTransactions, fetch.Partition,
					"%s of group %s took over at offset %d in generation %d at %v, but %s committed %d in generation %d at %v",
					fetch.Client, fetch.Group, fetch.Offset, fetch.Generation, fetch.Return, op.Client, op.Offset, op.Generation, op.Return)
				return
			}
		}
	}
}
