package salvage

import (
	"errors"
	"slices"

	"seedlog/node/internal/remote/remotelog"
	"seedlog/storage/index"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// reindex builds the index of a segment from its batches. It stops at the first damaged batch, or at the offset
// limit. It uses only the ID and the base offset of e.
func (b *builder) reindex(e remotelog.Entry, limit int64) (piece, error) {
	segment, err := b.stat(b.segmentKey(e))
	if err != nil {
		return piece{}, err
	}
	p := piece{Entry: e, index: new(remotelog.Index), reindexed: true}
	p.End, p.UploadedMs = e.Base, segment.ModMillis
	state := producer.NewWithoutHistory(e.Base, p.UploadedMs)
	before, err := b.neighbour(len(b.pieces)-1, e.Base)
	if err != nil {
		return piece{}, err
	} else if before != nil {
		if restored, err := producer.Restore(e.Base, before.Producers, p.UploadedMs); err == nil {
			state = restored
		}
	}
	err = b.scan(b.segmentKey(e), segment.Size, func(x batch) bool {
		if x.NextOffset() <= p.End || x.NextOffset() > limit {
			return false
		}
		done, ended, err := state.Replay(&x.Header, x.raw)
		if err != nil {
			return false
		}
		if ended && done.Aborted {
			p.index.Aborted = append(p.index.Aborted, index.Txn{
				ProducerID: done.ProducerID, FirstOffset: done.FirstOffset, LastOffset: done.LastOffset, LastStableOffset: done.LastStableOffset,
			})
		}
		state.OnHighWatermark(x.NextOffset())
		p.addBatch(x)
		return true
	})
	p.index.Producers, p.open = state.FullSnapshot(), state.Ongoing()
	return p, err
}

// scan visits the batches of a segment object until one is damaged, or visit returns false.
func (b *builder) scan(key string, size int64, visit func(batch) bool) error {
	for pos, window := int64(0), int64(remotelog.ChunkBytes); pos < size; {
		// Only damage in the window's first batch counts. A later damaged batch becomes the first of the next window.
		var first int
		data, err := b.readRange(key, pos, min(window, size-pos), func(data []byte) (err error) {
			if _, first, _, err = record.Peek(data); err != nil || int64(first) > size-pos {
				return remotelog.ErrDamaged
			}
			for x := range batches(data[:min(first, len(data))]) {
				if !x.intact {
					return remotelog.ErrDamaged
				}
			}
			return nil
		})
		if isLost(err) {
			b.bad = append(b.bad, key)
			b.notef("%s has no index, and is damaged from byte %d on.", key, pos)
			return nil
		} else if err != nil {
			return err
		}
		window = max(window, int64(first))
		for x := range batches(data) {
			if !x.intact {
				break
			}
			if pos += int64(len(x.raw)); !visit(x) {
				return nil
			}
		}
	}
	return nil
}

// neighbour returns the index of b.pieces[i] if that piece begins or ends at the offset, and otherwise nil.
func (b *builder) neighbour(i int, offset int64) (*remotelog.Index, error) {
	if i < 0 || i >= len(b.pieces) || b.pieces[i].Base != offset && b.pieces[i].End != offset {
		return nil, nil
	}
	x, err := b.indexOf(b.pieces[i])
	if isLost(err) || errors.Is(err, ErrUnreadable) {
		return nil, nil
	}
	return x, err
}

// finishIndexes adds the outcomes of open transactions to the indexes that reindex has built, and stores those
// indexes. It goes backwards, because each index takes the outcomes from its successor.
func (b *builder) finishIndexes() error {
	for i := len(b.pieces) - 1; i >= 0; i-- {
		p := &b.pieces[i]
		if !p.reindexed {
			continue
		}
		for _, txn := range p.open {
			aborted, err := b.isAborted(i, txn)
			if err != nil {
				return err
			} else if aborted { // readers need to know only that the marker lies beyond this segment
				p.index.Aborted = append(p.index.Aborted, index.Txn{ProducerID: txn.ProducerID, FirstOffset: txn.FirstOffset, LastOffset: p.End, LastStableOffset: txn.FirstOffset})
			}
		}
		var encoded []byte
		p.Entry, encoded = p.index.Finish(p.ID, p.Base, p.End, p.UploadedMs)
		if b.Target == nil { // a copy gets its own index
			if err := b.put(b.indexKey(p.Entry), encoded); err != nil {
				return err
			}
		}
		b.notef("Missing or damaged indexes are rebuilt from their segments.")
	}
	return nil
}

// isAborted returns the outcome of a transaction that is open at the end of b.pieces[i]. The index of any other
// segment that the transaction overlaps has the outcome. Without such an index the transaction counts as aborted,
// so that read_committed consumers never get aborted records.
func (b *builder) isAborted(i int, txn producer.Txn) (bool, error) {
	boundary := b.pieces[i].End
	witness, err := b.neighbour(i+1, boundary)
	for j := i - 1; err == nil && witness == nil && j >= 0 && txn.FirstOffset < b.pieces[j].End; j-- {
		if !b.pieces[j].reindexed {
			boundary = b.pieces[j].End
			witness, err = b.neighbour(j, boundary)
		}
	}
	if witness == nil && b.Cut != nil && b.pieces[i].End >= b.Cut.Offset {
		return !b.Cut.Commits(txn.ProducerID, txn.FirstOffset), err
	} else if witness == nil {
		b.notef("The outcome of the transaction of producer %d at offset %d is lost, so it counts as aborted.", txn.ProducerID, txn.FirstOffset)
		return true, err
	}
	return slices.ContainsFunc(witness.Aborted, func(a index.Txn) bool {
		return a.ProducerID == txn.ProducerID && a.FirstOffset < boundary && boundary <= a.LastOffset
	}), err
}
