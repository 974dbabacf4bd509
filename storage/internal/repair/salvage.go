package repair

import (
	"fmt"

	"seedlog/clock/task"
	"seedlog/disk"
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
	if err != nil || len(x.Holes) == 0 {
		return nil, err
	}
	file := layout.SegmentName(r.folder.HeldPath(), s.Base, layout.LogSuffix)
	backup := ""
	if !dryRun && x.Size > 0 {
		backup = fmt.Sprintf("%s.%d.damaged", file, t.UnixMilli())
	}
	var holes []segment.Hole
	for _, h := range x.Holes {
		parts, err := splitHole(t, &x, h)
		if err != nil {
			return nil, err
		}
		holes = append(holes, parts...)
	}
	var patches []*patch
	for _, h := range holes {
		restored, err := restamp(t, &x, h)
		if err != nil {
			return nil, err
		}
		p := newPatch(&x, h, h.To, []Peer{func(*task.T, int64) PeerData { return PeerData{Batches: restored} }})
		p.anchor = recoveryPoint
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

// restamp tries to repair h, a damaged part of a segment, by correcting the base offsets and leader epochs of
// its batches. The CRC does not cover those fields. It returns the corrected batches if their CRCs are right
// and they fill h's offset range exactly, and otherwise nil.
func restamp(t *task.T, x *segment.Extent, h segment.Hole) (batches []byte, err error) {
	if h.Missing {
		return nil, nil
	}
	err = x.Segment.WithLog(t, func(f disk.File) error {
		sc := segment.NewScanner(f, h.Pos, h.End, segment.ReplayChunk, nil)
		batches = restampFrom(t, x, &sc, h, h.From)
		if batches != nil {
			return nil
		}
		// The first batch of h may be intact, and start above h.From because compaction left a gap. The scan for
		// damage includes such a batch in h if the next batch is too damaged to confirm the jump in offsets. So try
		// again, numbering from the first batch's own offset.
		first, _, err := readUnstamped(t, &sc, h.Pos, h.End)
		if err != nil || h.Open {
			return nil
		}
		followsGap := h.From < first.BaseOffset && first.BaseOffset < h.To
		if followsGap && first.End() < h.End {
			batches = restampFrom(t, x, &sc, h, first.BaseOffset)
		}
		return nil
	})
	return batches, err
}

// restampFrom returns a hole's batches renumbered consecutively from the given offset. It returns nil unless
// the new offsets end where the hole ends.
func restampFrom(t *task.T, x *segment.Extent, sc *segment.Scanner, h segment.Hole, next int64) (batches []byte) {
	for pos := h.Pos; pos < h.End; {
		b, one, err := readUnstamped(t, sc, pos, h.End)
		if err != nil {
			return nil
		}
		last := next + int64(b.LastOffsetDelta)
		at := len(batches)
		batches = append(batches, one...)
		record.Stamp(batches[at:], next, max(x.Epochs.EpochFor(last), h.Epoch))
		next = last + 1
		pos = b.End()
	}
	if next < h.To || (next > h.To && !h.Open) {
		return nil
	}
	return batches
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
