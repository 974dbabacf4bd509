package salvage

import (
	"errors"
	"maps"
	"slices"

	"seedlog/clock/task"
	"seedlog/node/internal/remote/catalog"
	"seedlog/storage/index"
)

// Cut is the point in a partition's log after which a restore aborts all transactions; see package catalog.
type Cut struct {
	catalog.Cut
	// Ended returns the producers that have a transaction marker between the given offset, at which the remote log
	// ends, and Cut.Offset.
	Ended func(t *task.T, from int64) (map[int64]bool, error)
}

// lateTxns collects the transactions that committed after a cut, from the batches of a log.
type lateTxns struct {
	cut  *Cut
	open map[int64]int64 // the first offset of each producer's open transaction, unless that is known to abort
	next int64           // the offset after the last batch
	list []index.Txn
}

// end closes a producer's transaction at an offset. The argument early says that its marker lies below the cut.
func (l *lateTxns) end(producerID, offset int64, early bool) {
	first, open := l.open[producerID]
	if delete(l.open, producerID); open && !early && first >= l.cut.Stable && !l.cut.Commits(producerID, first) {
		l.list = append(l.list, index.Txn{ProducerID: producerID, FirstOffset: first, LastOffset: offset, LastStableOffset: first})
	}
}

// add examines the next batches. The argument aborted is the list in their segment's index.
func (l *lateTxns) add(r run, aborted []index.Txn) {
	if r.From > l.next { // the lost offsets may hold markers
		for _, id := range slices.Sorted(maps.Keys(l.open)) {
			l.end(id, l.next, l.next < l.cut.Offset)
		}
	}
	l.next = r.To
	for _, x := range r.batches {
		covers := func(a index.Txn) bool {
			return a.ProducerID == x.ProducerID && a.FirstOffset <= x.BaseOffset && x.BaseOffset <= a.LastOffset
		}
		if _, open := l.open[x.ProducerID]; x.IsControl() {
			l.end(x.ProducerID, x.BaseOffset, x.BaseOffset < l.cut.Offset)
		} else if x.IsTransactional() && !open && !slices.ContainsFunc(aborted, covers) {
			l.open[x.ProducerID] = x.BaseOffset
		}
	}
}

// findLate returns the transactions that count as committed in the pieces, although they had not committed at the cut.
func (b *builder) findLate() (_ []index.Txn, err error) {
	if b.Cut == nil || b.DryRun {
		return nil, nil
	}
	l := lateTxns{cut: b.Cut, open: map[int64]int64{}}
	for _, p := range b.pieces {
		if p.End <= b.Cut.Stable {
			continue
		}
		x, err := b.indexOf(p)
		if isLost(err) || errors.Is(err, ErrUnreadable) {
			continue
		} else if err != nil {
			return nil, err
		}
		for chunk := range slices.Chunk(x.From(b.Cut.Stable), 1) {
			runs, _, err := b.readRuns(p, chunk)
			if err != nil {
				return nil, err
			}
			for _, r := range runs {
				l.add(r, x.Aborted)
			}
		}
	}
	var ended map[int64]bool
	if len(l.open) > 0 && l.next < b.Cut.Offset {
		ended, err = b.Cut.Ended(b.t, l.next)
	}
	for _, id := range slices.Sorted(maps.Keys(l.open)) {
		l.end(id, l.next, ended[id])
	}
	return l.list, err
}
