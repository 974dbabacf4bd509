package recovery

import (
	"errors"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/internal/folder"
	"seedlog/storage/internal/recovery/decision"
	"seedlog/storage/internal/segment"
)

// A segment that was restored from an old backup may end with uncommitted records that the replica truncated
// after the backup was taken. Their offsets now belong to other records. Loading moves such a tail to a -stray
// folder, and package repair then fetches the missing offsets from another replica.

var errTruncatedRecords = errors.New("the segment ends with records of another leader epoch, so it may be a copy from before a truncation")

func wasTruncated(p *decision.Plan, epochs *folder.Epochs, b *segment.Batch) bool {
	return p.HasPeers && epochs.WasTruncated(b.LastOffset(), b.LeaderEpoch)
}

// checkTruncated returns damage if b is the last batch of s, and the stored leader epochs show that an
// earlier truncation removed b from the log.
func checkTruncated(p *decision.Plan, f *folder.Folder, s *segment.Segment, b *segment.Batch) error {
	if s.Size() == 0 || b.End() < s.Size() || b.NextOffset() <= p.Start || !wasTruncated(p, &f.Epochs, b) {
		return nil
	}
	return &decision.Damage{From: b.BaseOffset, To: b.NextOffset(), Cause: errTruncatedRecords}
}

// truncatedTails finds and sets aside the truncated records at the ends of a log's segments.
type truncatedTails struct {
	*Log
	found    *contents
	plan     *decision.Plan
	segments []*segment.Segment
}

func (x truncatedTails) wasTruncated(b *segment.Batch) bool {
	return wasTruncated(x.plan, &x.Folder.Epochs, b)
}

// checkSuspects looks for segments that were restored from a backup made before a truncation. If such
// an old copy has the size recorded in its segment.Summary, no other step of recovery reads it.
//
// Truncations happen where a new leader epoch begins. The function therefore checks the last batch of each
// segment in which an epoch began, and of the following segment. It skips the active segment and segments that
// are not yet durable.
func (x truncatedTails) checkSuspects(t *task.T) error {
	if !x.Folder.HasPeers {
		return nil
	}
	var suspects []int
	for _, offset := range x.Folder.Epochs.TruncationPoints() {
		i := segment.Floor(x.segments, offset)
		suspects = append(suspects, i, i+1)
	}
	slices.Sort(suspects)
	for _, i := range slices.Compact(suspects) {
		if i < 0 || !x.plan.Durable(i) {
			continue
		}
		b, ok, err := x.found.lastBatch(t, x.segments[i])
		if ok && b.NextOffset() <= x.segments[i+1].Base && b.BaseOffset >= x.segments[i].Base {
			err = checkTruncated(x.plan, x.Folder, x.segments[i], &b)
		} else if ok && x.wasTruncated(&b) {
			delete(x.plan.Summaries, x.segments[i].Base) // the batch's offset may be damaged, so drop the summary to force a full scan of the segment
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// setAside runs after a failed load. It looks for segments that end with batches that the replica had
// already truncated, and moves those batches to a -stray folder. It reports whether it moved any.
func (x truncatedTails) setAside(t *task.T) (found bool, err error) {
	if !x.Folder.HasPeers || len(x.Folder.Epochs.TruncationPoints()) == 0 {
		return false, nil
	}
	previousEnd := int64(-1)
	for i, s := range x.segments {
		last, ok, err := x.found.lastBatch(t, s)
		if ok && x.wasTruncated(&last) {
			ok, err = x.setAsideTail(t, i, last, i == 0 || previousEnd == s.Base)
			found = found || ok
		}
		if err != nil {
			return found, err
		}
		previousEnd = last.NextOffset()
	}
	return found, nil
}

// setAsideTail moves the previously truncated batches at the end of segment i to a -stray folder. adjacent is
// set if segment i begins where segment i-1 ends.
func (x truncatedTails) setAsideTail(t *task.T, i int, last segment.Batch, adjacent bool) (done bool, err error) {
	s := x.segments[i]
	first, err := x.firstTruncated(t, s)
	if segment.IsDamage(err) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	// Remove the producer snapshots that may list the truncated batches. Otherwise a producer's retry of such a
	// batch would be acknowledged as a duplicate and not written.
	if err := x.Folder.RemoveSnapshots(t, func(o int64) bool { return first.BaseOffset < o && o <= last.NextOffset() }); err != nil {
		return false, err
	}
	fitsEnd := last.NextOffset() <= x.plan.RecoveryPoint || !x.plan.Clean
	if i+1 < len(x.segments) {
		fitsEnd = last.NextOffset() == x.segments[i+1].Base
	}
	if first.Pos == last.Pos && fitsEnd && (first.Pos > 0 || adjacent) {
		return false, nil // a lone batch whose offsets fit may just have a damaged epoch; package repair refetches it from a peer anyway
	}
	if err := x.SetAside(t, s, segment.Range{From: first.BaseOffset, To: last.NextOffset()}, first.Pos); err != nil {
		return false, err
	}
	if err := x.Folder.Disk().SyncDir(t, x.Folder.HeldPath()); err != nil {
		return false, err
	}
	if first.Pos > 0 || i == 0 {
		return true, s.WithLog(t, func(f disk.File) error { return errors.Join(f.Truncate(t, first.Pos), f.Sync(t)) })
	}
	// Remove the segment instead of emptying it, because its base offset may be inside a committed batch.
	return true, errors.Join(x.Folder.RemoveSnapshotsIn(t, s.Base, s.Base+1), x.Folder.Discard(t, s, false))
}

// firstTruncated returns the first of the truncated batches with which a segment ends. It fails if the segment is damaged.
func (x truncatedTails) firstTruncated(t *task.T, s *segment.Segment) (first segment.Batch, err error) {
	whole, inTail := segment.ExtentOf([]*segment.Segment{s}, 0), false
	v := whole.Verifier(s.Base)
	err = s.Walk(t, 0, s.Size(), segment.ReplayChunk, func(sc *segment.Scanner, b *segment.Batch) (bool, error) {
		if !inTail {
			if first = *b; b.End() == s.Size() && b.BaseOffset != v.Next {
				return false, segment.ErrBadBatch // the base offset does not follow the previous batch, so this may be damage rather than a truncated batch
			}
		}
		inTail = x.wasTruncated(b)
		return true, v.Verify(t, sc, b)
	})
	return first, err
}
