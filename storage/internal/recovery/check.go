package recovery

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/destroy"
	"seedlog/storage/internal/segment"
	"seedlog/storage/record"
)

// check verifies the size, CRC and offsets of each batch of segment i, except those that a
// [folder.SegmentPoint] shows to be durable. It rebuilds the indexes, and compares the batches' leader epochs
// with the stored ones.
//
// It truncates the log at the first bad batch at or above the recovery point, even if good ones follow,
// because a crash may lose any part of the unsynced data. Batches that are kept above the recovery point are
// written again; see rewriter.
func (p *loading) check(t *task.T, i int) error {
	s := p.Segments[i]
	if i > 0 && s.Base != p.End {
		if ok, err := p.continues(t, i); err != nil {
			return err
		} else if !ok {
			return p.cutFrom(t, i)
		}
	}
	p.End = max(p.End, s.Base)
	s.BeginIndexing()
	s.SetTxns(nil)
	good := int64(0)
	epoch := int32(record.NoLeaderEpoch)
	if i > 0 {
		epoch = p.Epochs.EpochFor(s.Base - 1)
	}
	from, err := p.resume(t, s)
	if err != nil {
		return err
	} else if from > 0 {
		good, epoch = from, p.inner.Epoch
	}
	var w rewriter
	durable := p.extent(i).Verifier(p.End)
	sure := p.End      // the log end to use if damage is found; it excludes a last batch after a gap, whose offset may be damaged
	compacted := false // an offset gap spans the recovery point, so the cleaner wrote this segment and synced all of it
	bad := s.Walk(t, from, s.Size(), segment.ReplayChunk*4, func(sc *segment.Scanner, b *segment.Batch) (bool, error) {
		if err := sc.Check(t, b); err != nil {
			return false, err
		}
		if b.BaseOffset < p.End || !s.Fits(b.LastOffset()) {
			return false, fmt.Errorf("%w at position %d: offsets [%d, %d], expected %d or above in segment %d",
				segment.ErrBadBatch, b.Pos, b.BaseOffset, b.LastOffset(), p.End, s.Base)
		}
		// The CRC covers neither the offset nor the epoch. If damage raised an offset, the following synced batches
		// would seem to lie above the recovery point, and would be truncated. So a gap across the recovery point is
		// accepted only if compaction can explain it. cleanup.policy is not consulted, because the log may have been
		// compacted under an earlier policy.
		compacted = compacted || b.BaseOffset > p.End && p.End < p.Point && b.LastOffset() > p.Point
		if compacted && (i+1 == len(p.Segments) || b.NextOffset() > p.Segments[i+1].Base) {
			return false, fmt.Errorf("%w at position %d: offset %d, expected %d", segment.ErrBadBatch, b.Pos, b.BaseOffset, p.End)
		}
		if b.LeaderEpoch != record.NoLeaderEpoch && b.LeaderEpoch < epoch {
			return false, fmt.Errorf("%w at position %d: offset %d has epoch %d, the one before it %d", segment.ErrBadBatch, b.Pos, b.BaseOffset, b.LeaderEpoch, epoch)
		}
		if p.End < p.Point {
			if err := durable.VerifyHeader(t, sc, b); err != nil {
				return false, err
			}
		} else if err := p.checkTailHeader(t, i, sc, b); err != nil {
			return false, err
		}
		if err := p.checkTruncated(s, b); err != nil {
			return false, err
		}
		epoch = max(epoch, b.LeaderEpoch)
		if b.NextOffset() > p.Point {
			if err := w.add(t, sc, b); err != nil {
				return false, err
			}
		}
		s.Note(b, p.Settings.IndexIntervalBytes)
		p.epochsStale = p.Epochs.Confirm(b.LeaderEpoch, b.BaseOffset) || p.epochsStale
		p.startConfirmed = p.startConfirmed || b.BaseOffset < p.Start && p.Start <= b.NextOffset()
		if sure = p.End; b.BaseOffset == p.End {
			sure = b.NextOffset()
		}
		p.End, good = b.NextOffset(), b.End()
		return true, nil
	})
	if err := s.WithLog(t, func(f disk.File) error { return w.Flush(t, f) }); err != nil {
		return err
	}
	p.Checked += good - from
	if bad != nil && !errors.Is(bad, segment.ErrBadBatch) {
		return bad
	}
	if bad != nil && (p.End < p.Point || compacted) {
		p.End = sure
		return p.corrupt(p.End, bad)
	}
	if bad != nil {
		if err := p.cutTail(t, i, good, bad); err != nil {
			return err
		}
	}
	return p.reindexed(t, i)
}

// cutTail removes the damaged end of segment i and all later segments.
func (p *loading) cutTail(t *task.T, i int, good int64, why error) error {
	s := p.Segments[i]
	size := s.Size()
	if err := destroy.Check(p.End, math.MaxInt64, destroy.TornTail{RecoveryPoint: p.Point}); err != nil {
		return p.corrupt(p.End, err)
	}
	if err := s.WithLog(t, func(f disk.File) error { return f.Truncate(t, good) }); err != nil {
		return err
	}
	s.SetSize(good)
	p.cut = true
	p.OnCut(p.End, size-good, why)
	if i+1 < len(p.Segments) {
		return p.cutFrom(t, i+1)
	}
	return nil
}

// cutFrom removes the segments from the i-th on, the last one first.
func (p *loading) cutFrom(t *task.T, i int) error {
	if err := destroy.Check(p.End, math.MaxInt64, destroy.TornTail{RecoveryPoint: p.Point}); err != nil {
		return p.corrupt(p.End, err)
	}
	var bytes int64
	for _, s := range slices.Backward(p.Segments[i:]) {
		bytes += s.Size()
		if err := p.Folder.Discard(t, s, false); err != nil {
			return err
		}
	}
	p.Segments = p.Segments[:i]
	p.cut = true
	p.OnCut(p.End, bytes, nil)
	return nil
}

// reindexed writes the rebuilt offset and time indexes of a checked segment. restoreProducers rebuilds its
// transaction index later.
func (p *loading) reindexed(t *task.T, i int) error {
	s := p.Segments[i]
	p.txnsLost = append(p.txnsLost, s)
	p.unsummarized = append(p.unsummarized, s)
	return s.FinishIndexing(t)
}
