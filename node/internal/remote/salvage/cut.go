package salvage

// This file finds the transactions that a restore aborts because they had not committed at the cut.

import (
	"cmp"
	"maps"
	"slices"

	"seedlog/node/internal/remote/catalog"
	"seedlog/storage/index"
)

// lateTxns collects the transactions that committed after a cut, from the batches of a log.
type lateTxns struct {
	cut  *catalog.Cut
	open map[int64]int64 // the first offset of each producer's open transaction, unless that is known to abort
	next int64           // the offset after the last batch
	list []index.Txn
	// aborted is the list in the index of the last batch's segment.
	aborted []index.Txn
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
	l.next, l.aborted = r.To, aborted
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
		readErr := b.readPiece(&p, b.Cut.Stable, func(r run) bool {
			if r.From > l.next {
				err = b.endOpen(&l)
			}
			l.add(r, p.index.Aborted)
			return err == nil
		})
		if err := cmp.Or(readErr, err); err != nil {
			return nil, err
		}
	}
	err = b.endOpen(&l)
	return l.list, err
}

// endOpen closes the transactions that are open at l.next, where lost offsets begin or the remote log ends. An
// index says only that a transaction committed at some time, so it takes the marker to prove a commit before the cut.
func (b *builder) endOpen(l *lateTxns) (err error) {
	producers, search := slices.Sorted(maps.Keys(l.open)), &markerSearch{reached: l.next}
	if l.next < b.Cut.Offset {
		if search, err = b.findMarkers(l.next, producers); err != nil {
			return err
		}
	}
	for _, id := range producers {
		m, found := search.found[id]
		l.end(id, l.next, found && m.offset < b.Cut.Offset)
	}
	if search.reached >= b.Cut.Offset || l.next >= b.end { // the caller reports the losses above the remote log
		return nil
	}
	// An interrupted restore may have aborted some of the transactions already. The one at Cut.Stable was certainly open.
	for _, a := range slices.Concat(l.aborted, l.list) {
		if a.LastOffset == l.next && a.FirstOffset > b.Cut.Stable {
			b.addUndecided(Range{a.FirstOffset, l.next})
		}
	}
	return nil
}
