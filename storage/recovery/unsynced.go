package recovery

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/destroy"
	"seedlog/storage/epoch"
	"seedlog/storage/record"
	"seedlog/storage/recovery/decision"
	"seedlog/storage/segment"
)

// The overview of recovery is in load.go.

// unsyncedSegment is the verification of s, the scan's i-th segment, which a crash may have damaged.
type unsyncedSegment struct {
	*scan
	i int
	s *segment.Segment

	good      int64 // the position after the last good batch
	epoch     int32 // the highest leader epoch so far
	sure      int64 // the log end to use if damage is found; it excludes a last batch after a gap, whose offset may be damaged
	compacted bool  // an offset gap spans the recovery point, so the cleaner wrote this segment and synced all of it
}

// check verifies the size, CRC and offsets of each batch, except those that a [folder.SegmentPoint] shows to be
// durable. It rebuilds the indexes, and compares the batches' leader epochs with the stored ones.
//
// It truncates the log at the first bad batch at or above the recovery point, even if good ones follow,
// because a crash may lose any part of the unsynced data. Batches that are kept above the recovery point are
// written again; see rewriter.
func (u *unsyncedSegment) check(t *task.T) error {
	s := u.s
	if u.i > 0 && s.Base != u.End {
		switch u.plan.BoundaryAfter(u.i-1, u.End) {
		case decision.Torn:
			return u.removeSegmentsFrom(t, u.i)
		case decision.Synced:
			u.StorePoint = true // store the recovery point: the next startup may lack the evidence to accept this gap
			if err := u.gaps.check(t, u.i-1, u.End); err != nil {
				return err
			}
		case decision.Continuous:
		}
	}

	if err := u.begin(t); err != nil {
		return err
	}

	var w rewriter
	from := u.good
	durable := extentOf(u.plan, u.Segments, u.i, u.epochs.lost).Verifier(u.End)
	bad := s.Walk(t, from, s.Size(), segment.ReplayChunk*4, func(sc *segment.Scanner, b *segment.Batch) (more bool, err error) {
		err = u.checkOrder(t, sc, b)
		// The CRC covers neither the offset nor the leader epoch. If a raised offset were accepted here, u.End would
		// leap over the recovery point, and the synced batches after it would be truncated as a torn tail.
		if err == nil && u.End < u.Point {
			err = cmp.Or(durable.VerifyHeader(t, sc, b), u.checkRaisedByOne(t, sc, b))
		} else if err == nil {
			err = u.checkTailHeader(t, sc, b)
		}
		// Reading a batch does not show that it is on the disk. After a failed sync, only a new write makes the next
		// sync include it. That also holds for the zeros with which a truncation fills the rest of the file's last block.
		// Without them, the next append and a power loss could bring the truncated batches back.
		endsLog := u.i+1 == len(u.Segments) && b.End() == s.Size()
		if err == nil && (b.NextOffset() > u.plan.Vouched || endsLog) {
			err = w.add(t, sc, b)
		}
		if err == nil {
			u.accept(b)
		}
		return err == nil, err
	})
	if err := w.finish(t, s); err != nil {
		return err
	}
	u.Checked += u.good - from

	switch {
	case bad == nil:
	case !errors.Is(bad, segment.ErrBadBatch):
		return bad
	// No crash can have torn these bytes, because they were synced. Truncating here would destroy durable records.
	case u.End < u.Point || u.compacted:
		return &decision.Damage{From: u.sure, Cause: bad}
	default:
		if err := u.truncateTail(t, bad); err != nil {
			return err
		}
	}

	u.checked = append(u.checked, s)
	return u.storeIndexes(t)
}

// storeIndexes writes the rebuilt offset and time indexes. The usual case is an active segment whose new entries nothing
// vouches for yet. Writing those in place saves each log of a directory several syncs.
func (u *unsyncedSegment) storeIndexes(t *task.T) error {
	s := u.s
	s.FinishIndexing()

	if sealed := u.i+1 < len(u.Segments); sealed {
		return s.RewriteIndexes(t)
	}

	_, _, _, exist := u.found.indexSizes(s.Base)
	belowSegmentPoint := u.plan.Resumes && u.found.point.Base == s.Base && u.resumed != s
	if belowSegmentPoint || !exist {
		return s.ReplaceIndexes(t)
	}
	return s.OverwriteIndexes(t)
}

// begin chooses where the verification starts. That is the segment point if it lies in the segment and matches the
// indexes, and otherwise the first byte.
func (u *unsyncedSegment) begin(t *task.T) error {
	u.End = max(u.End, u.s.Base)
	u.epoch = record.NoLeaderEpoch
	u.sure = u.End
	if u.i > 0 {
		u.epoch = u.Epochs.EpochFor(u.s.Base - 1)
	}
	u.s.BeginIndexing()
	u.s.Txns.Set(nil)

	point := &u.found.point
	if !u.plan.Resumes || point.Base != u.s.Base || u.plan.Inferred {
		return nil
	}
	if ok, err := u.s.ResumeIndexing(t, &point.Prefix); !ok {
		return err
	}

	u.resumed = u.s
	u.End = point.End
	u.sure = point.End
	u.good = point.Bytes
	u.epoch = point.Epoch
	if u.s.Base < u.Start && u.Start <= u.End && u.Epochs.EpochFor(u.End-1) == point.Epoch {
		u.epochs.startConfirmed = true
	}

	// The producer state stored with the segment point omits the transactions that ended below the high watermark
	// of that time. It is therefore valid only if the log's high watermark is at least as high.
	u.Committed = max(u.Committed, point.HighWatermark)
	return nil
}

// checkOrder verifies a batch's CRC, and that its offsets and leader epoch may follow the previous batch.
func (u *unsyncedSegment) checkOrder(t *task.T, sc *segment.Scanner, b *segment.Batch) error {
	// A crash can keep a batch's header and lose a page of its records. Only the CRC shows that.
	if err := sc.Check(t, b); err != nil {
		return err
	}

	if b.BaseOffset < u.End || !u.s.Fits(b.LastOffset()) {
		return fmt.Errorf("%w at position %d: offsets [%d, %d], expected %d or above in segment %d",
			segment.ErrBadBatch, b.Pos, b.BaseOffset, b.LastOffset(), u.End, u.s.Base)
	}

	// The CRC covers neither the offset nor the epoch. If damage raised an offset, the following synced batches
	// would seem to lie above the recovery point, and would be truncated. So a gap across the recovery point is
	// accepted only if compaction can explain it. cleanup.policy is not consulted, because the log may have been
	// compacted under an earlier policy.
	gapSpansPoint := b.BaseOffset > u.End && u.End < u.Point && b.LastOffset() > u.Point
	u.compacted = u.compacted || gapSpansPoint
	if u.compacted && (u.i+1 == len(u.Segments) || b.NextOffset() > u.Segments[u.i+1].Base) {
		return fmt.Errorf("%w at position %d: offset %d, expected %d", segment.ErrBadBatch, b.Pos, b.BaseOffset, u.End)
	}

	if b.LeaderEpoch != record.NoLeaderEpoch && b.LeaderEpoch < u.epoch {
		return fmt.Errorf("%w at position %d: offset %d has epoch %d, the one before it %d", segment.ErrBadBatch, b.Pos, b.BaseOffset, b.LeaderEpoch, u.epoch)
	}
	return nil
}

// checkRaisedByOne refuses a batch whose damaged offset the verifier allows. An earlier start may have refused the batch and
// raised the recovery point to its true end, and this start must not accept it because of that.
func (u *unsyncedSegment) checkRaisedByOne(t *task.T, sc *segment.Scanner, b *segment.Batch) error {
	if b.BaseOffset == u.End || b.Magic < record.MagicV2 || b.IsEmpty() {
		return nil
	}
	next, err := u.successor(t, sc, b)
	if err == nil && u.plan.RaisedByOne(decision.Jump{Expected: u.End, Base: b.BaseOffset, End: b.NextOffset(), Next: next.Start}) {
		err = fmt.Errorf("%w at position %d: offset %d, expected %d", segment.ErrBadBatch, b.Pos, b.BaseOffset, u.End)
	}
	return err
}

// checkTailHeader checks the offset and the leader epoch of b, which is above the recovery point.
func (u *unsyncedSegment) checkTailHeader(t *task.T, sc *segment.Scanner, b *segment.Batch) error {
	listed := u.Epochs.EpochFor(b.BaseOffset)
	gap := b.BaseOffset > u.End
	epochsReliable := !u.epochs.lost && !u.epochs.stale && !u.plan.Snapshotted
	differs := listed >= 0 && b.LeaderEpoch != listed && b.LeaderEpoch != epoch.None
	// Consecutive batches that agree overrule the list, as they do below the recovery point. A repair finds no damage in them.
	listedBefore := u.Epochs.EpochFor(u.End - 1) // none below the log start
	agrees := u.good > 0 && b.LeaderEpoch == u.epoch && listedBefore >= 0 && u.epoch != listedBefore
	otherEpoch := epochsReliable && differs && !agrees
	if b.Magic < record.MagicV2 || (!gap && !otherEpoch) {
		return nil
	}

	next, err := u.successor(t, sc, b)
	if err != nil {
		return err
	}

	// A gap that compaction does not explain comes from a damaged base offset. If it were accepted, the log end would
	// lie beyond offsets that this replica lacks, and it would never fetch them.
	if gap && !u.plan.Accepts(decision.Jump{Expected: u.End, Base: b.BaseOffset, End: b.NextOffset(), Next: next.Start, Again: u.jumped}) {
		return fmt.Errorf("%w at position %d: offset %d, expected %d", segment.ErrBadBatch, b.Pos, b.BaseOffset, u.End)
	}
	u.jumped = u.jumped || gap

	// As below the recovery point, only an intact batch confirms an epoch that the list does not have.
	if otherEpoch && next.Epoch == b.LeaderEpoch {
		confirmed, err := sc.IntactAt(t, b.End())
		if err != nil {
			return err
		}
		if !confirmed {
			next.Epoch = listed // not epoch.None, which means that the log ends here, and lets the next higher epoch pass
		}
	}
	if otherEpoch && !decision.CheckpointIsOld(listed, b.LeaderEpoch, next.Epoch) {
		// A wrong epoch means damage, not a write torn by a crash.
		why := fmt.Errorf("%w at position %d: offset %d has leader epoch %d, expected %d", segment.ErrBadBatch, b.Pos, b.BaseOffset, b.LeaderEpoch, listed)
		return &decision.Damage{From: u.sure, To: b.NextOffset(), Cause: why}
	}
	return nil
}

// successor returns the offset and leader epoch that follow a batch. Either is -1 if it is unknown.
func (u *unsyncedSegment) successor(t *task.T, sc *segment.Scanner, b *segment.Batch) (epoch.Entry, error) {
	next := epoch.Entry{Epoch: epoch.None, Start: -1}
	switch {
	case b.End()+record.LogOverhead+4 <= u.s.Size():
		head, err := sc.Peek(t, b.End(), record.LogOverhead+4)
		if err != nil {
			return next, err
		}
		next.Start = segment.BaseOffsetOf(head)
		next.Epoch = int32(binary.BigEndian.Uint32(head[record.LogOverhead:]))
	case u.i+1 < len(u.Segments):
		next.Start = u.Segments[u.i+1].Base
	}
	return next, nil
}

// accept makes a verified batch part of the log.
func (u *unsyncedSegment) accept(b *segment.Batch) {
	u.s.Note(b, u.log.Settings.IndexIntervalBytes)
	u.epochs.confirm(b)
	u.sure = u.End
	if b.BaseOffset == u.End {
		u.sure = b.NextOffset()
	}
	u.End = b.NextOffset()
	u.good = b.End()
	u.epoch = max(u.epoch, b.LeaderEpoch)
}

// damageIfTruncated returns the damage for which the log would stay offline if it ended at u.End, or nil. A sole replica can be
// known to have synced more than its recovery point. A truncation below that would only destroy the bytes from which
// `seedlog log repair` can restore batches.
func (u *unsyncedSegment) damageIfTruncated(cause error) *decision.Damage {
	if damage := u.plan.CheckEnd(u.End); damage != nil {
		return &decision.Damage{From: u.End, To: damage.To, Cause: cause}
	}
	return nil
}

// truncateTail removes the damaged end of the segment and all later segments.
func (u *unsyncedSegment) truncateTail(t *task.T, why error) error {
	size := u.s.Size()
	if err := destroy.Check(u.End, math.MaxInt64, destroy.TornTail{RecoveryPoint: u.Point}); err != nil {
		return &decision.Damage{From: u.End, Cause: err}
	}
	if damage := u.damageIfTruncated(why); damage != nil {
		return damage
	}

	// The later segments go first, so that another crash leaves no gap before them.
	if u.i+1 < len(u.Segments) {
		if err := u.removeSegmentsFrom(t, u.i+1); err != nil {
			return err
		}
	}

	if err := u.s.WithLog(t, func(f disk.File) error { return f.Truncate(t, u.good) }); err != nil {
		return err
	}
	u.s.SetSize(u.good)
	u.truncated = true
	u.log.OnTruncate(u.End, size-u.good, why)
	return nil
}

// removeSegmentsFrom removes the segments from the i-th on, the last one first.
func (u *unsyncedSegment) removeSegmentsFrom(t *task.T, i int) error {
	gap := fmt.Errorf("the next segment begins at %d", u.Segments[i].Base)
	if destroy.Check(u.End, math.MaxInt64, destroy.TornTail{RecoveryPoint: u.Point}) != nil {
		return &decision.Damage{From: u.End, Cause: gap}
	}
	if damage := u.damageIfTruncated(gap); damage != nil {
		return damage
	}

	var bytes int64
	for _, s := range u.Segments[i:] {
		bytes += s.Size()
	}
	if err := u.log.Folder.DiscardDurably(t, u.Segments[i:], false); err != nil {
		return err
	}
	u.Segments = u.Segments[:i]
	u.truncated = true
	u.log.OnTruncate(u.End, bytes, nil)
	return nil
}
