package recovery

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/index"
	"seedlog/storage/internal/folder"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/segment"
	"seedlog/storage/producer"
)

// rescan verifies segment i, which is durable but whose index files are not confirmed by a stored segment
// summary. It rewrites incomplete indexes, and syncs all the segment's files.
func (p *loading) rescan(t *task.T, i int) error {
	s := p.Segments[i]
	shadow, x := s.Shadow(t), segment.ExtentOf(p.Segments, i)
	v := x.Verifier(s.Base)
	stored, err := p.readStoredTxns(t, i)
	if err != nil {
		return err
	}
	aborted, err := p.findAborted(t, i, func(sc *segment.Scanner, b *segment.Batch) error {
		if err := v.Verify(t, sc, b); err != nil {
			return err
		}
		shadow.Note(b, p.Settings.IndexIntervalBytes)
		if b.IsControl() && b.Count > 0 && stored.has(b.ProducerID, b.BaseOffset) {
			stored.markers++
		}
		p.Checked += b.Bytes
		return p.checkTruncated(s, b)
	})
	if p.End = v.Next; err != nil {
		return p.badTrusted(s, err)
	}
	if i+1 < len(p.Segments) {
		if err := p.checkGap(t, i); err != nil {
			return err
		}
	}
	indexes, err := s.CompleteIndexes(t, shadow, func() error { return p.distrustIndexes(t, s) })
	if err != nil {
		return err
	}
	txns := !stored.covers(aborted)
	if s.SetTxns(stored.list); txns {
		if err := p.writeTxns(t, s, aborted); err != nil {
			return err
		}
	}
	if indexes || txns {
		p.Folder.ReportRebuilt(s)
	}
	p.unsummarized, p.rescanned = append(p.unsummarized, s), true
	if err = p.Folder.SyncFiles(t, []*segment.Segment{s}, []*segment.Segment{s}, s.Base, p.Folder.HeldPath()); err != nil && indexes {
		s.EmptyIndexes(t)
	}
	return err
}

// storedTxns is a transaction index that is being compared with its segment.
type storedTxns struct {
	list    []index.Txn
	damaged bool
	markers int // number of entries whose abort marker was found in the segment
}

func (p *loading) readStoredTxns(t *task.T, i int) (storedTxns, error) {
	list, err := p.Segments[i].ReadTxns(t)
	if errors.Is(err, index.ErrDamaged) {
		return storedTxns{damaged: true}, nil
	}
	m, known := p.summaryOf(i)
	return storedTxns{list: list, damaged: known && m.TxnsCRC != segment.TxnsCRC(list)}, err
}

func (x *storedTxns) has(producerID, marker int64) bool {
	i, ok := slices.BinarySearchFunc(x.list, marker, func(e index.Txn, o int64) int { return cmp.Compare(e.LastOffset, o) })
	return ok && x.list[i].ProducerID == producerID
}

// covers reports whether the stored transaction index has all the given transactions, and each entry of the
// index has its abort marker in the segment. Such an index is better than a rebuilt one, because it records
// where a transaction began even if the transaction's first batches are deleted.
func (x *storedTxns) covers(found []index.Txn) bool {
	return !x.damaged && x.markers == len(x.list) && !slices.ContainsFunc(found, func(e index.Txn) bool { return !x.has(e.ProducerID, e.LastOffset) })
}

// rebuildTxns rebuilds the transaction index of s, a segment whose batches recovery has already verified.
func (p *loading) rebuildTxns(t *task.T, s *segment.Segment) error {
	i := segment.Floor(p.Segments, s.Base)
	if i < 0 || p.Segments[i] != s {
		return nil // recovery has removed the segment since it was checked
	}
	aborted, err := p.findAborted(t, i, func(*segment.Scanner, *segment.Batch) error { return nil })
	if err != nil {
		return err
	}
	return p.writeTxns(t, s, aborted)
}

// writeTxns replaces the transaction index of s with the given entries, and syncs the file.
func (p *loading) writeTxns(t *task.T, s *segment.Segment, list []index.Txn) error {
	s.SetTxns(list)
	if _, exists := p.sizeOf(s.Base, layout.TxnsSuffix); !exists && len(list) == 0 {
		return nil
	}
	return s.StoreTxns(t)
}

// findAborted replays segment i, and returns the transactions that were aborted in it. It calls visit before
// it replays each batch. It keeps the resulting state in p.replayed, so that a call for a later segment can
// continue from there.
func (p *loading) findAborted(t *task.T, i int, visit func(sc *segment.Scanner, b *segment.Batch) error) (aborted []index.Txn, err error) {
	s := p.Segments[i]
	state, aborted, from, err := p.beginReplay(t, i)
	if err != nil {
		return nil, err
	}
	err = s.Walk(t, from, s.Size(), segment.ReplayChunk*4, func(sc *segment.Scanner, b *segment.Batch) (bool, error) {
		if err := visit(sc, b); err != nil {
			return false, err
		}
		return true, folder.ReplayBatch(t, sc, b, s, state, func(_ *segment.Segment, done producer.Completed) error {
			if done.Aborted {
				aborted = append(aborted, segment.TxnEntry(done))
			}
			state.OnHighWatermark(math.MaxInt64)
			return nil
		})
	})
	state.Expire(math.MaxInt64/2, 0) // forgets every producer except those with an open transaction
	p.replayed = state
	return aborted, err
}

// beginReplay returns the byte position in segment i from which findAborted reads. It also returns a producer
// state with the transactions that are open at that position, and the segment's aborted transactions up to
// there.
func (p *loading) beginReplay(t *task.T, i int) (state *producer.State, aborted []index.Txn, pos int64, err error) {
	if s := p.Segments[i]; s == p.resumed {
		if aborted, err = s.LoadTxns(t); err == nil {
			state, err = p.inner.ProducerState()
		}
		return state, aborted, p.inner.Bytes, err
	}
	state, err = p.transactionsBefore(t, i)
	return state, nil, 0, err
}

// transactionsBefore returns a state with the transactions that are open where segment i begins. It
// replays from the nearest snapshot, or from where findAborted last stopped.
func (p *loading) transactionsBefore(t *task.T, i int) (*producer.State, error) {
	base, state := p.Segments[i].Base, p.replayed
	if state == nil || state.End() > base {
		state = producer.NewState(p.Segments[0].Base)
	}
	n, _ := slices.BinarySearch(p.snapshots, base+1)
	for ; n > 0 && p.snapshots[n-1] >= state.End(); n-- {
		stored, err := p.Folder.CheckedProducers(t, p.Segments, p.snapshots[n-1])
		if err == nil {
			state.Load(p.snapshots[n-1], stored.Entries(), 0, math.MaxInt64)
			break
		}
		if !errors.Is(err, producer.ErrSnapshot) && !errors.Is(err, disk.ErrNotExist) {
			return nil, err
		}
	}
	return state, folder.ReplayProducers(t, p.Segments[:i], state, state.End(), base, nil)
}
