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

// checkTailHeader checks the offset and the leader epoch of b, which is in segment i and above the recovery
// point. The CRC covers neither field. If damage raised the last batch's offset and went unnoticed, the
// replica would never fetch the skipped records.
func (p *loading) checkTailHeader(t *task.T, i int, sc *segment.Scanner, b *segment.Batch) error {
	listed := p.Epochs.EpochFor(b.BaseOffset)
	gap := b.BaseOffset > p.End
	otherEpoch := !p.noEpochs && !p.epochsStale && !p.Snapshotted && listed >= 0 && b.LeaderEpoch != listed && b.LeaderEpoch != epoch.None
	if b.Magic < record.MagicV2 || !gap && !otherEpoch {
		return nil
	}
	next, err := p.successor(t, i, sc, b)
	if err != nil {
		return err
	}
	if gap && !p.acceptGap(b, next.Start) {
		return fmt.Errorf("%w at position %d: offset %d, expected %d", segment.ErrBadBatch, b.Pos, b.BaseOffset, p.End)
	}
	if otherEpoch && !checkpointIsOld(listed, b.LeaderEpoch, next.Epoch) {
		// A wrong epoch means damage, not a write torn by a crash. Recovery truncates bad batches above the recovery
		// point and has those below it repaired, so raise the point past this batch.
		p.Point, p.StorePoint = b.NextOffset(), true
		return fmt.Errorf("%w at position %d: offset %d has leader epoch %d, expected %d", segment.ErrBadBatch, b.Pos, b.BaseOffset, b.LeaderEpoch, listed)
	}
	return nil
}

// acceptGap reports whether compaction explains the offset gap before b. The argument "next" is the base
// offset of the following batch, or -1 if that is unknown.
func (p *loading) acceptGap(b *segment.Batch, next int64) bool {
	// Seedlog marks a log that may have gaps with the file layout.GapMarker, but Kafka and earlier Seedlog
	// releases do not. So a gap is also plausible without the marker, in two cases. Either one of those programs
	// wrote this log, and the log is compacted. Or the log already has an earlier gap, and the present gap cannot
	// be the result of one flipped bit in b's base offset.
	unmarked := p.adopted() && !p.Folder.Epochs.HasCopy() && (p.Settings.Compact || p.Cleaned > 0) || p.earlierGap && !oneBitApart(b.BaseOffset, p.End)
	switch p.earlierGap = true; {
	case next >= b.NextOffset():
		return true
	case next == p.End+int64(b.LastOffsetDelta)+1:
		return false // the batch would fit exactly between its neighbors, so its base offset is damaged
	}
	return p.MayHaveGaps || unmarked || next <= p.End && b.NextOffset() <= p.HighWatermark
}

// checkpointIsOld reports whether to trust a batch's leader epoch ("found") over the different epoch that the
// leader epoch checkpoint has for its offset ("listed"). A crash cannot cause the difference, because an epoch
// is checkpointed before its first batch is written. So either the batch is damaged or the checkpoint is an
// old copy.
//
// The batch is trusted if the following batch's epoch ("next") agrees with it. If that epoch is unknown, the
// batch is trusted if found == listed+1 and no single flipped bit explains the difference.
func checkpointIsOld(listed, found, next int32) bool {
	return next == found || next == epoch.None && found == listed+1 && !oneBitApart(int64(found), int64(listed))
}

func oneBitApart(a, b int64) bool { return bits.OnesCount64(uint64(a^b)) == 1 }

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
