package recovery

import (
	"encoding/binary"
	"fmt"
	"math/bits"

	"seedlog/clock/task"
	"seedlog/storage/epoch"
	"seedlog/storage/internal/segment"
	"seedlog/storage/record"
)

// checkTailHeader checks the offset and the leader epoch of a batch of segment i above the recovery point. The
// CRC covers neither. A replica whose last offset had grown would never fetch the records below it.
func (p *loading) checkTailHeader(t *task.T, i int, sc *segment.Scanner, b *segment.Batch) error {
	listed := p.Epochs.EpochFor(b.BaseOffset)
	gap := p.unexplainedGap(b)
	// An epoch is stored before its first batch. A larger difference points to an old checkpoint, which the batches correct.
	otherEpoch := !p.noEpochs && !p.epochsStale && !p.Snapshotted && listed >= 0 && bits.OnesCount32(uint32(b.LeaderEpoch^listed)) == 1
	if b.Magic < record.MagicV2 || !gap && !otherEpoch {
		return nil
	}
	next, err := p.successor(t, i, sc, b)
	if err != nil {
		return err
	}
	if confirmed := b.NextOffset() <= next.Start || next.Start <= p.End && b.NextOffset() <= p.HighWatermark; gap && !confirmed {
		return fmt.Errorf("%w at position %d: offset %d, expected %d", segment.ErrBadBatch, b.Pos, b.BaseOffset, p.End)
	}
	if otherEpoch && b.LeaderEpoch != next.Epoch {
		// No crash does this, so the batch is repaired instead of cut.
		p.Point, p.StorePoint = b.NextOffset(), true
		return fmt.Errorf("%w at position %d: offset %d has leader epoch %d, expected %d", segment.ErrBadBatch, b.Pos, b.BaseOffset, b.LeaderEpoch, listed)
	}
	return nil
}

// unexplainedGap reports whether a batch follows a gap that looks like damage. Kafka and earlier releases
// write no marker, so a log that may be compacted is doubted only if a single bit makes the gap.
func (p *loading) unexplainedGap(b *segment.Batch) bool {
	if b.BaseOffset == p.End || p.MayHaveGaps {
		return false
	}
	compacted := p.Settings.Compact || p.Cleaned > 0 || p.thinning || p.earlierGap
	p.earlierGap = true
	return !compacted || bits.OnesCount64(uint64(b.BaseOffset^p.End)) == 1 && !p.adopted()
}

// successor returns the offset and leader epoch that follow a batch of segment i. Either is -1 if it is unknown.
func (p *loading) successor(t *task.T, i int, sc *segment.Scanner, b *segment.Batch) (epoch.Entry, error) {
	next := epoch.Entry{Epoch: epoch.None, Start: -1}
	switch {
	case b.End()+record.LogOverhead+4 <= p.Segments[i].Size():
		head, err := sc.Peek(t, b.End(), record.LogOverhead+4)
		if err != nil {
			return next, err
		}
		next.Start, next.Epoch = segment.BaseOffsetOf(head), int32(binary.BigEndian.Uint32(head[record.LogOverhead:]))
	case i+1 < len(p.Segments):
		next.Start = p.Segments[i+1].Base
	}
	return next, nil
}
