package repair

import (
	"errors"
	"fmt"
	"math"
	"path"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/checkpoint"
	"seedlog/storage/destroy"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/segment"
	"seedlog/storage/record"
)

// Salvaged describes one damaged part of a segment. See storage.Salvaged.
type Salvaged struct {
	segment.Range
	Segment, Backup string
	Bytes           int64
	Restored        bool
	Cause           error
	// MayBeCompacted is set for offsets that are missing between two segments of a log that may have been compacted.
	MayBeCompacted bool
}

// Salvage copies s to a backup file, and then removes the damaged batches that a survey (a scan for damage)
// has found in s. The log must be unloaded (offline after a failed recovery), and must use the given Rereader
// as its disk.
func (r Repairer) Salvage(t *task.T, s *segment.Segment, recoveryPoint int64, dryRun bool, reader *Rereader) (done []Salvaged, err error) {
	x, err := r.folder.Extent(s)
	if err != nil {
		return nil, err
	}
	holes, valid, err := r.damagedParts(t, &x, recoveryPoint)
	if err != nil || len(holes)+len(x.Holes) == 0 {
		return nil, err
	}
	if len(holes) == 0 { // the survey has met a read error that has since gone
		return nil, reader.Confirm(t)
	}
	file := layout.SegmentName(r.folder.HeldPath(), s.Base, layout.LogSuffix)
	backup := ""
	if !dryRun && x.Size > 0 {
		backup = fmt.Sprintf("%s.%d.damaged", file, t.UnixMilli())
	}
	var patches []*patch
	for _, h := range holes {
		maxEpoch, err := epochAfter(t, &x, h)
		if err != nil {
			return nil, err
		}
		restored, err := r.restamp(t, &x, h, valid, maxEpoch)
		if err != nil {
			return nil, err
		}
		p := newPatch(&x, h, h.To, []Peer{func(*task.T, int64) PeerData { return PeerData{Batches: restored} }})
		p.anchor = recoveryPoint
		p.maxEpoch = maxEpoch
		patches = append(patches, p)
		done = append(done, Salvaged{h.Range, file, backup, h.End - h.Pos, restored != nil, h.Cause, h.Missing && !h.Dense})
	}
	if backup != "" {
		if err := s.CopyTo(t, r.folder.Disk(), backup, 0, 1); err != nil {
			return nil, fmt.Errorf("backing up %s: %w", file, err)
		}
	}
	if err := reader.Confirm(t); err != nil {
		return nil, err
	}
	if destroy.Check(s.Base, x.End, destroy.Operator{Confirmed: !dryRun}) != nil {
		return done, nil
	}
	err = r.replaceUnloaded(t, s, patches)
	reader.failed = nil // forget the failed reads, because the file that they concern has been replaced
	return done, err
}

// validBatches holds the batches of a segment that have a valid CRC.
type validBatches struct {
	all     []survivor
	splices []int64 // see findSplices
}

// damagedParts returns the parts of a surveyed segment that hold none of the log's own batches, and all batches
// of the segment that have a valid CRC.
func (r Repairer) damagedParts(t *task.T, x *segment.Extent, recoveryPoint int64) (parts []segment.Hole, valid validBatches, err error) {
	if len(x.Holes) > 0 && x.Holes[0].Missing {
		return x.Holes, valid, nil
	}
	// The survey stops at the recovery point, so it has not read all of the segment that contains that offset.
	holdsPoint := x.Segment.Base <= x.Point && x.Point < x.End
	if len(x.Holes) == 0 && !holdsPoint {
		return nil, valid, nil
	}
	if len(x.Holes) > 0 && x.Holes[0].Limit > 0 {
		x.End = min(x.End, x.Holes[0].Limit)
	}
	found, implausible, err := findSurvivors(t, x)
	if err != nil {
		return nil, valid, err
	}
	valid.all = slices.Concat(found, implausible)

	// A misdirected write can join the offset of one batch to the records of another, and leave the CRC valid. Keeping
	// such a batch would store its records twice.
	valid.splices = r.findSplices(t, x.Segment, valid.all)
	found = slices.DeleteFunc(found, func(b survivor) bool { return slices.Contains(valid.splices, b.pos) })
	_, err = r.folder.Disk().Stat(t, path.Join(path.Dir(r.folder.HeldPath()), checkpoint.CleanShutdownFile))
	if err != nil && !errors.Is(err, disk.ErrNotExist) {
		return nil, valid, err
	}
	return lineage{Extent: x, found: found, anchor: recoveryPoint, stoppedCleanly: err == nil}.damagedParts(), valid, nil
}

// epochAfter returns the leader epoch of the batch that follows the damaged part h, or math.MaxInt32 if there is none.
// It can be lower than the listed one, because consecutive batches that agree overrule the list. What replaces h must not
// have a higher epoch, because a start refuses epochs that descend.
func epochAfter(t *task.T, x *segment.Extent, h segment.Hole) (epoch int32, err error) {
	epoch = math.MaxInt32
	if h.Missing || h.End >= x.Size {
		return epoch, nil
	}
	err = x.Segment.WithLog(t, func(f disk.File) error {
		sc := segment.NewScanner(f, h.End, x.Size, segment.LookupChunk, nil)
		b, ok, err := sc.Next(t)
		if ok && b.LeaderEpoch != record.NoLeaderEpoch {
			epoch = b.LeaderEpoch
		}
		return err
	})
	return epoch, err
}

// restamp tries to repair h, a damaged part of a segment, by correcting the base offsets and leader epochs of
// its batches. The CRC does not cover those fields. It returns the corrected batches if their CRCs are right
// and they fill h's offset range exactly, and otherwise nil.
func (r Repairer) restamp(t *task.T, x *segment.Extent, h segment.Hole, valid validBatches, maxEpoch int32) (batches []byte, err error) {
	if h.Missing || h.From == h.To {
		return nil, nil
	}
	var renumbered []segment.Batch
	err = x.Segment.WithLog(t, func(f disk.File) error {
		sc := segment.NewScanner(f, h.Pos, h.End, segment.ReplayChunk, nil)
		next := h.From
		for pos := h.Pos; pos < h.End; {
			b, one, err := readUnstamped(t, &sc, pos, h.End)
			if err != nil || slices.Contains(valid.splices, pos) {
				batches = nil
				return nil
			}
			if b.BaseOffset != next {
				renumbered = append(renumbered, b)
			}
			last := next + int64(b.LastOffsetDelta)
			at := len(batches)
			batches = append(batches, one...)
			record.Stamp(batches[at:], next, max(min(x.Epochs.EpochFor(last), maxEpoch), h.Epoch))
			next = last + 1
			pos = b.End()
		}
		if next < h.To || (next > h.To && !h.Open) {
			batches = nil
		}
		return nil
	})
	if err != nil || batches == nil {
		return nil, err
	}
	// A write may have overwritten some of its own originals, but not both the first and the last.
	if n := len(renumbered); n > 0 && (r.isCopy(t, x.Segment, valid, &renumbered[0]) || (n > 1 && r.isCopy(t, x.Segment, valid, &renumbered[n-1]))) {
		return nil, nil
	}
	return batches, nil
}

// isCopy reports whether the log has the batch b of the segment s a second time, at the offset that b states. A
// misdirected write has then put b over another batch of the same size, whose offsets it must not get.
func (r Repairer) isCopy(t *task.T, s *segment.Segment, valid validBatches, b *segment.Batch) (found bool) {
	home := r.homeOf(b.BaseOffset)
	others := valid.all // a new scan of s would stop at its damage
	if home != s {
		others = r.batchesByCRC(t, home, map[uint32][]survivor{b.CRC: nil})[b.CRC]
	}
	for _, other := range others {
		if other.crc != b.CRC || (home == s && other.pos == b.Pos) {
			continue
		}
		if other.From != b.BaseOffset { // the producer repeats its batches, so an equal one proves nothing
			return false
		}
		found = true
	}
	return found
}

// readUnstamped reads the batch at a position and checks its CRC. It accepts any base offset, even a negative
// one, because the CRC does not cover that field and the caller will correct it.
func readUnstamped(t *task.T, sc *segment.Scanner, pos, end int64) (b segment.Batch, whole []byte, err error) {
	head, err := sc.Peek(t, pos, record.HeaderSize)
	if err != nil {
		return b, nil, err
	}
	if b.Header, err = record.ParseHeader(head); err != nil {
		return b, nil, err
	}
	b.Bytes = int64(b.Size())
	b.Pos = pos
	if b.Magic != record.MagicV2 || b.LastOffsetDelta < 0 || b.End() > end {
		return b, nil, segment.ErrBadBatch
	}
	whole, err = sc.Verified(t, &b)
	return b, whole, err
}
