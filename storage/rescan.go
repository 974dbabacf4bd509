package storage

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/index"
	"seedlog/storage/producer"
)

// rescan reads a segment that must be whole, but whose indexes no summary vouches for. It rewrites the
// indexes that lack something, and syncs all files.
func (p *loading) rescan(t *task.T, i int) error {
	l, s := p.l, p.segs[i]
	shadow, x := s.shadow(t), extentOf(p.segs, i)
	v := x.verifier(s.base)
	stored, err := p.readStoredTxns(t, i)
	if err != nil {
		return err
	}
	aborted, err := p.findAborted(t, i, func(sc *scanner, b *batch) error {
		if err := v.verify(t, sc, b); err != nil {
			return err
		}
		shadow.note(b, l.cfg.IndexIntervalBytes)
		if b.IsControl() && b.Count > 0 && stored.has(b.ProducerID, b.BaseOffset) {
			stored.markers++
		}
		p.checked += b.size
		return nil
	})
	if p.end = v.next; err != nil {
		return p.badTrusted(s, err)
	}
	if i+1 < len(p.segs) {
		if err := p.checkGap(t, i); err != nil {
			return err
		}
	}
	shadow.noteTime(true)
	indexes, err := p.completeIndexes(t, s, shadow)
	if err != nil {
		return err
	}
	txns := !stored.covers(aborted)
	if s.txns.list, s.txns.loaded = stored.list, true; txns {
		if err := p.writeTxns(t, s, aborted); err != nil {
			return err
		}
	}
	if indexes || txns {
		l.observe(Event{Kind: IndexRebuilt, Offset: s.base})
	}
	p.unsummarized, p.rescanned = append(p.unsummarized, s), true
	return l.syncFiles(t, []*segment{s}, []*segment{s}, s.base, l.path)
}

// completeIndexes loads the offset and time index of a sealed segment, or replaces them by the
// shadow's if they lack something. It reports whether it replaced them.
func (p *loading) completeIndexes(t *task.T, s, shadow *segment) (replaced bool, err error) {
	offsets, times, err := s.readTables(t)
	if err != nil && !errors.Is(err, index.ErrDamaged) && !errors.Is(err, disk.ErrNotExist) {
		return false, err
	}
	last, _ := lastTime(&times)
	replaced = err != nil || offsets.Len() < shadow.offsets.Len() || times.Len() < shadow.times.Len() || last.Timestamp != shadow.maxTs
	if replaced {
		offsets, times = shadow.offsets.Table, shadow.times.Table
	}
	s.mu.Lock()
	s.setTables(offsets, times)
	s.mu.Unlock()
	if !replaced {
		return false, nil
	}
	if err := p.distrustIndexes(t, s); err != nil {
		return false, err
	}
	if err := s.offsets.save(t, s.files, &s.mu); err != nil {
		return true, err
	}
	return true, s.times.save(t, s.files, &s.mu)
}

// storedTxns is a transaction index that is being compared with its segment.
type storedTxns struct {
	list    []index.Txn
	damaged bool
	markers int // of the entries, found in the segment
}

func (p *loading) readStoredTxns(t *task.T, i int) (storedTxns, error) {
	list, err := p.segs[i].readTxns(t)
	if errors.Is(err, index.ErrDamaged) {
		return storedTxns{damaged: true}, nil
	}
	m, known := p.summaryOf(i)
	return storedTxns{list: list, damaged: known && m.txnsCRC != txnsCRC(list)}, err
}

func (x *storedTxns) has(producerID, marker int64) bool {
	i, ok := slices.BinarySearchFunc(x.list, marker, func(e index.Txn, o int64) int { return cmp.Compare(e.LastOffset, o) })
	return ok && x.list[i].ProducerID == producerID
}

// covers reports whether the index has every transaction that was found, and a marker for each entry.
// It is then better than a rebuilt one: it may know first offsets that the remaining batches do not show.
func (x *storedTxns) covers(found []index.Txn) bool {
	return !x.damaged && x.markers == len(x.list) && !slices.ContainsFunc(found, func(e index.Txn) bool { return !x.has(e.ProducerID, e.LastOffset) })
}

// rebuildTxns makes the transaction index of a checked segment anew.
func (p *loading) rebuildTxns(t *task.T, s *segment) error {
	i := floorSegment(p.segs, s.base)
	if i < 0 || p.segs[i] != s {
		return nil // cut away meanwhile
	}
	aborted, err := p.findAborted(t, i, func(*scanner, *batch) error { return nil })
	if err != nil {
		return err
	}
	return p.writeTxns(t, s, aborted)
}

// writeTxns makes the list the segment's transaction index, and syncs the file.
func (p *loading) writeTxns(t *task.T, s *segment, list []index.Txn) error {
	s.txns.list, s.txns.loaded = list, true
	if _, exists := p.sizeOf(&s.txns.h); !exists && len(list) == 0 {
		return nil
	}
	return s.files.with(t, &s.txns.h, func(f disk.File) error {
		if err := f.Truncate(t, 0); err != nil {
			return err
		}
		if len(list) > 0 {
			if _, err := f.WriteAt(t, encodeTxns(list), 0); err != nil {
				return err
			}
		}
		return f.Sync(t)
	})
}

// findAborted replays segment i, and returns the transactions that were aborted in it. It passes each
// batch to visit first. Calls for ascending segments read no segment twice.
func (p *loading) findAborted(t *task.T, i int, visit func(sc *scanner, b *batch) error) (aborted []index.Txn, err error) {
	s := p.segs[i]
	state, err := p.transactionsBefore(t, i)
	if err != nil {
		return nil, err
	}
	err = s.walk(t, 0, s.size.Load(), replayChunk*4, func(sc *scanner, b *batch) (bool, error) {
		if err := visit(sc, b); err != nil {
			return false, err
		}
		return true, replayBatch(t, sc, b, s, state, func(_ *segment, done producer.Completed) error {
			if done.Aborted {
				aborted = append(aborted, index.Txn{
					ProducerID: done.ProducerID, FirstOffset: done.FirstOffset,
					LastOffset: done.LastOffset, LastStableOffset: done.LastStableOffset,
				})
			}
			state.OnHighWatermark(math.MaxInt64)
			return nil
		})
	})
	state.Expire(math.MaxInt64/2, 0) // keeps the producers with an open transaction
	p.replayed = state
	return aborted, err
}

// transactionsBefore returns a state with the transactions that are open where segment i begins. It
// replays from the nearest snapshot, or from where findAborted last stopped.
func (p *loading) transactionsBefore(t *task.T, i int) (*producer.State, error) {
	base, state := p.segs[i].base, p.replayed
	if state == nil || state.End() > base {
		state = producer.NewState(p.segs[0].base)
	}
	n, _ := slices.BinarySearch(p.snapshots, base+1)
	for ; n > 0 && p.snapshots[n-1] >= state.End(); n-- {
		entries, err := p.l.readSnapshot(t, p.snapshots[n-1])
		if err == nil {
			state.Load(p.snapshots[n-1], entries, 0, math.MaxInt64)
			break
		}
		if !errors.Is(err, producer.ErrSnapshot) && !errors.Is(err, disk.ErrNotExist) {
			return nil, err
		}
	}
	return state, replayProducers(t, p.segs[:i], state, state.End(), base, nil)
}
