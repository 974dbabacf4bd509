package repair

import (
	"errors"
	"fmt"
	"path"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/checkpoint"
	"seedlog/storage/destroy"
	"seedlog/storage/layout"
	"seedlog/storage/record"
	"seedlog/storage/segment"
)

// Salvaged describes one damaged part of a segment. See storage.Salvaged.
type Salvaged struct {
	segment.Range
	Segment, Backup string
	Bytes           int64
	Open            bool
	Cause           error
	// MayBeCompacted is set for offsets that are missing between two segments of a log that may have been compacted.
	MayBeCompacted bool
}

// Salvage copies s to a backup file, and then removes its damaged and doubtful batches; see keep.go.
// The log must be unloaded (offline after a failed recovery), and must use the given Rereader
// as its disk.
func (r Repairer) Salvage(t *task.T, s *segment.Segment, recoveryPoint int64, dryRun bool, reader *Rereader) (done []Salvaged, err error) {
	x, err := r.folder.Extent(s)
	if err != nil {
		return nil, err
	}
	_, err = r.folder.Disk().Stat(t, path.Join(path.Dir(r.folder.HeldPath()), checkpoint.CleanShutdownFile))
	if err != nil && !errors.Is(err, disk.ErrNotExist) {
		return nil, err
	}
	stoppedCleanly := err == nil
	parts, err := findLostParts(t, selection{Extent: &x, anchor: recoveryPoint, stoppedCleanly: stoppedCleanly})
	if err != nil || len(parts)+len(x.Holes) == 0 {
		return nil, err
	}
	if len(parts) == 0 { // the survey has met a read error that has since gone
		return nil, reader.Confirm(t)
	}
	file := layout.SegmentName(r.folder.HeldPath(), s.Base, layout.LogSuffix)
	backup := ""
	if !dryRun && x.Size > 0 {
		backup = fmt.Sprintf("%s.%d.damaged", file, t.UnixMilli())
	}
	var patches []*patch
	for _, part := range parts {
		p := newPatch(&x, part.Hole, part.To, nil)
		p.anchor = recoveryPoint
		if part.nextEpoch != record.NoLeaderEpoch {
			p.maxEpoch = part.nextEpoch
		}
		patches = append(patches, p)
		done = append(done, Salvaged{
			Range: segment.Range{From: part.From, To: max(part.To, part.reach)}, Segment: file, Backup: backup, Bytes: part.End - part.Pos,
			Open: part.Open && !stoppedCleanly, Cause: part.Cause, MayBeCompacted: part.Missing && !part.Dense,
		})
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
	err = r.replaceUnloaded(t, s, patches, func() error { return nil })
	reader.failed = nil // forget the failed reads, because the file that they concern has been replaced
	return done, err
}

// findLostParts returns the parts of a surveyed segment to give up.
func findLostParts(t *task.T, s selection) (parts []lostPart, err error) {
	if len(s.Holes) > 0 && s.Holes[0].Missing {
		for _, h := range s.Holes {
			parts = append(parts, lostPart{Hole: h, nextEpoch: record.NoLeaderEpoch})
		}
		return parts, nil
	}
	// The survey stops at the recovery point, so it has not read all of the segment that contains that offset.
	holdsPoint := s.Segment.Base <= s.Point && s.Point < s.End
	if len(s.Holes) == 0 && !holdsPoint {
		return nil, nil
	}
	if len(s.Holes) > 0 && s.Holes[0].Limit > 0 {
		s.End = min(s.End, s.Holes[0].Limit)
	}
	if s.pieces, err = findPieces(t, s.Extent); err != nil {
		return nil, err
	}
	return s.lostParts(), nil
}
