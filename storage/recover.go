package storage

import (
	"errors"
	"fmt"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// check reads segment i batch by batch: size within the file, CRC right, offsets ascending
// without leaving the segment's range. It rebuilds the indexes and confirms the epochs. The
// first bad batch at or above the recovery point is where the log ends, whatever follows:
// what was never synced may have holes anywhere. What it keeps from there on it writes anew.
func (p *loading) check(t *task.T, i int) error {
	s := p.segs[i]
	if i > 0 && s.base != p.end {
		if ok, err := p.continues(t, i); err != nil {
			return err
		} else if !ok {
			return p.cutFrom(t, i)
		}
	}
	p.end = max(p.end, s.base)
	s.offsets.loaded, s.times.loaded, s.maxKnown, s.txns.loaded = true, true, true, true
	s.sinceIndex = 0
	good := int64(0)
	epoch := int32(record.NoLeaderEpoch)
	if i > 0 {
		epoch = p.epochs.EpochFor(s.base - 1)
	}
	var w rewriter
	durable := p.extent(i).verifier(p.end)
	sure := p.end      // where damage may begin: a batch after a gap may be the one whose offset is wrong
	compacted := false // the cleaner wrote the segment, so all of it was synced
	bad := s.walk(t, 0, s.size.Load(), replayChunk*4, func(sc *scanner, b *batch) (bool, error) {
		if err := sc.check(t, b); err != nil {
			return false, err
		}
		if b.BaseOffset < p.end || !s.fits(b.LastOffset()) {
			return false, fmt.Errorf("%w at position %d: offsets [%d, %d], expected %d or above in segment %d",
				errBadBatch, b.pos, b.BaseOffset, b.LastOffset(), p.end, s.base)
		}
		// The CRC covers neither the offset nor the epoch: a header that was torn there is sound. An
		// offset that grew would lift all behind it over the recovery point, to be cut as if nobody
		// had synced it. The point is at the end of a batch or one below, unless the cleaner has removed
		// that batch. The current cleanup.policy says nothing about earlier compactions.
		compacted = compacted || b.BaseOffset > p.end && p.end < p.checkpoint && b.LastOffset() > p.checkpoint
		if compacted && (i+1 == len(p.segs) || b.NextOffset() > p.segs[i+1].base) {
			return false, fmt.Errorf("%w at position %d: offset %d, expected %d", errBadBatch, b.pos, b.BaseOffset, p.end)
		}
		if b.Magic >= record.MagicV2 && b.LeaderEpoch < epoch {
			return false, fmt.Errorf("%w at position %d: offset %d has epoch %d, the one before it %d", errBadBatch, b.pos, b.BaseOffset, b.LeaderEpoch, epoch)
		}
		if p.end < p.checkpoint {
			if err := durable.verifyHeader(t, sc, b); err != nil {
				return false, err
			}
		}
		epoch = max(epoch, b.LeaderEpoch)
		if b.NextOffset() > p.checkpoint {
			if err := w.add(t, sc, b); err != nil {
				return false, err
			}
		}
		s.note(b, p.l.cfg.IndexIntervalBytes)
		p.epochs.Confirm(b.LeaderEpoch, b.BaseOffset)
		if sure = p.end; b.BaseOffset == p.end {
			sure = b.NextOffset()
		}
		p.end, good = b.NextOffset(), b.end()
		return true, nil
	})
	if err := s.files.with(t, &s.log, func(f disk.File) error { return w.flush(t, f) }); err != nil {
		return err
	}
	p.checked += good
	if bad != nil && !errors.Is(bad, errBadBatch) {
		return bad
	}
	if bad != nil && (p.end < p.checkpoint || compacted) {
		p.end = sure
		return p.corrupt(p.end, bad)
	}
	if bad != nil {
		if err := p.cutTail(t, i, good, bad); err != nil {
			return err
		}
	}
	return p.reindexed(t, i)
}

// cutTail removes the damaged end of segment i and the segments behind it.
func (p *loading) cutTail(t *task.T, i int, good int64, why error) error {
	s := p.segs[i]
	size := s.size.Load()
	f, err := s.files.acquire(t, &s.log)
	if err != nil {
		return err
	}
	err = f.Truncate(t, good)
	s.files.release(t, &s.log)
	if err != nil {
		return err
	}
	s.size.Store(good)
	p.cut = true
	p.l.observe(Event{Kind: LogCut, Offset: p.end, Bytes: size - good, Err: why})
	if i+1 < len(p.segs) {
		return p.cutFrom(t, i+1)
	}
	return nil
}

// cutFrom removes the segments from the i-th on, the last one first.
func (p *loading) cutFrom(t *task.T, i int) error {
	var bytes int64
	for _, s := range slices.Backward(p.segs[i:]) {
		bytes += s.size.Load()
		if err := p.l.discard(t, s, false); err != nil {
			return err
		}
	}
	p.segs = p.segs[:i]
	p.cut = true
	p.l.observe(Event{Kind: LogCut, Offset: p.end, Bytes: bytes})
	return nil
}

// reindexed writes the rebuilt indexes of a checked segment. The transaction index follows
// when the producers are replayed.
func (p *loading) reindexed(t *task.T, i int) error {
	s := p.segs[i]
	p.txnsLost = append(p.txnsLost, s)
	p.unsummarized = append(p.unsummarized, s)
	s.mu.Lock()
	s.noteTime(true) // as a stop would have, and Kafka does
	s.mu.Unlock()
	if err := s.offsets.save(t, s.files, &s.mu); err != nil {
		return err
	}
	return s.times.save(t, s.files, &s.mu)
}

// producersBefore is the state of the newest good snapshot at or below offset.
func (l *Log) producersBefore(t *task.T, offset, start int64) (*producer.State, error) {
	list, err := l.snapshots(t)
	if err != nil {
		return nil, err
	}
	state := producer.NewState(start)
	for _, o := range slices.Backward(list) {
		if o > offset {
			continue
		}
		entries, err := l.readSnapshot(t, o)
		if errors.Is(err, producer.ErrSnapshot) {
			continue
		}
		if err == nil {
			state.Load(o, entries, t.UnixMilli(), l.Config().ProducerExpirationMs)
		}
		return state, err
	}
	return state, nil
}
