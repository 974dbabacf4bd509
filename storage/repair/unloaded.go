package repair

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/epoch"
	"seedlog/storage/files"
	"seedlog/storage/layout"
	"seedlog/storage/logview"
	"seedlog/storage/recovery"
	"seedlog/storage/segment"
)

// StillDamaged reports whether a log that failed to load still has holes (damaged ranges) that SurveyFiles
// last found. Call it within Log.Exclusive.
func (r Repairer) StillDamaged(t *task.T) bool {
	replaced := slices.ContainsFunc(r.folder.Segments(), func(s *segment.Segment) bool { return s.Damage.Suspected() })
	return !replaced && !r.putBack(t) && slices.ContainsFunc(r.folder.Segments(), func(s *segment.Segment) bool {
		x, err := r.folder.Extent(s)
		return err == nil && len(x.Holes) > 0 && holesRemain(t, &x)
	})
}

// putBack reports whether a segment that SurveyFiles last found missing has since reappeared in the folder.
func (r Repairer) putBack(t *task.T) bool {
	infos, _ := r.folder.Disk().ReadDir(t, r.folder.HeldPath())
	segs := r.folder.Segments()
	return len(segs) > 0 && slices.ContainsFunc(infos, func(in disk.Info) bool {
		base, ok := layout.OffsetName(in.Name, layout.LogSuffix)
		return ok && in.Size > 0 && segs[max(segment.Floor(segs, base), 0)].Size() == 0
	})
}

// SurveyFiles lists the segments and epochs of a log that damage has kept from loading, and searches for holes
// from the newest segment backwards. If salvage is set, it searches all segments. Otherwise it stops once it
// has found damage.
//
// A missing segment is listed as a single hole. SurveyFiles writes nothing. Call it within Log.Exclusive.
func (r Repairer) SurveyFiles(t *task.T, salvage bool) (segs []*segment.Segment, epochs epoch.Cache, err error) {
	infos, err := r.folder.Disk().ReadDir(t, r.folder.HeldPath())
	if err != nil {
		return nil, epochs, err
	}
	v := r.log.Snapshot()
	list, err := recovery.Inspect(t, r.folder, v.Settings, recovery.Stored{RecoveryPoint: v.SyncedEnd, LogStart: v.LogStart, Cleaned: v.CleanerOffset}, infos)
	if err != nil {
		return nil, epochs, err
	}
	head := list.MissingHead()
	for _, h := range head {
		segs = append(segs, r.describeMissing(&v, h))
	}
	r.reportHoles(head)
	for i := range slices.Backward(list.Segments()) {
		missing, damaged, err := r.surveyFile(t, &v, list, i, salvage)
		if err != nil {
			return nil, epochs, errors.Join(err, list.Close(t))
		}
		segs = append(segs, missing...)
		if (damaged || len(head) > 0) && !salvage {
			break
		}
	}
	segs = append(segs, list.Segments()...)
	slices.SortFunc(segs, func(a, b *segment.Segment) int { return cmp.Compare(a.Base, b.Base) })
	return segs, list.Epochs(), nil
}

// surveyFile indexes segment i and finds its holes (damaged ranges). It returns placeholders for any segments
// that are missing after segment i, and whether it found a hole or a missing segment.
func (r Repairer) surveyFile(t *task.T, v *logview.Snapshot, list recovery.Listing, i int, salvage bool) (missing []*segment.Segment, damaged bool, err error) {
	s := list.Segments()[i]
	x := list.Extent(i)
	end := s.Base
	var last, previous segment.Batch
	s.BeginIndexing()
	holes, err := findHoles(t, x, func(b *segment.Batch) {
		s.Note(b, v.Settings.IndexIntervalBytes)
		end = b.NextOffset()
		previous, last = last, *b
	})
	if err == nil && i+1 == len(list.Segments()) && previous.End() == last.Pos {
		expected := s.Base
		if last.Pos > 0 {
			expected = previous.NextOffset()
		}
		var raised []segment.Hole
		raised, err = list.RaisedByOne(t, &last, expected, v.HighWatermark, salvage)
		holes = append(holes, raised...)
	}
	// findHoles stops at the recovery point. If the segment is known to end there too, a start refuses any further bytes.
	if err == nil && salvage && len(holes) == 0 && x.End == x.Point && last.End() < x.Size {
		cause := fmt.Errorf("%w at position %d: the segment ends at offset %d", segment.ErrBadBatch, last.End(), x.End)
		holes = append(holes, segment.Hole{Range: segment.Range{From: end, To: end}, Pos: last.End(), End: x.Size, Limit: x.End, Cause: cause})
	}
	s.Damage.SetHoles(holes)
	r.reportHoles(holes)
	if err != nil || x.End > x.Point || i+1 == len(list.Segments()) {
		return nil, len(holes) > 0, err
	}
	if n := len(holes); n > 0 {
		end = max(end, holes[n-1].To)
	}
	gaps, err := list.MissingAfter(t, i, end)
	for _, h := range gaps {
		if h.From == s.Base { // the file of s exists, but is empty
			s.Damage.SetHoles([]segment.Hole{h})
		} else {
			missing = append(missing, r.describeMissing(v, h))
		}
	}
	r.reportHoles(gaps)
	return missing, len(holes)+len(gaps) > 0, err
}

// describeMissing returns a placeholder for a missing segment, with h as its only damaged range.
func (r Repairer) describeMissing(v *logview.Snapshot, h segment.Hole) *segment.Segment {
	s := r.folder.Describe(h.From, v.Settings.SegmentIndexBytes)
	s.BeginIndexing()
	s.Damage.SetHoles([]segment.Hole{h})
	return s
}

// patchUnloaded is replaceUnloaded for patches with a peer's batches.
func (r Repairer) patchUnloaded(t *task.T, s *segment.Segment, patches []*patch) error {
	return r.replaceUnloaded(t, s, patches, func() error { return r.host.BeforePatch(t, s.Base, slices.ContainsFunc(patches, (*patch).losesTail)) })
}

// replaceUnloaded replaces a segment of a log that failed to load with a patched copy. Like compaction, it
// writes .cleaned files and installs them by way of .swap files. It calls beforeSwap once nothing else can
// abandon the repair. Call it within Log.Exclusive.
func (r Repairer) replaceUnloaded(t *task.T, s *segment.Segment, patches []*patch, beforeSwap func() error) error {
	written, err := r.writePatched(t, s, patches)
	if err == nil && slices.ContainsFunc(patches, func(p *patch) bool { return p.Open && !p.Missing }) {
		// This comes after the copy, by when a disk that failed only during the survey has had time to recover.
		err = r.confirmHoles(t, s)
	}
	if err == nil {
		err = beforeSwap()
	}
	if err != nil {
		for _, path := range written {
			_ = r.folder.Disk().Remove(t, path+layout.CleanedSuffix) // if this fails, recovery removes the file
		}
		return err
	}
	_ = s.Close(t) // s refers to the file that is about to be replaced, so a failure to close it does not matter
	if err := r.folder.SwapCleaned(t, written); err != nil {
		return r.host.Fail(t, err)
	}
	return nil
}

// confirmHoles surveys s again, and returns ErrInterrupted if its hole without an end has shrunk. The patch of such a
// hole replaces the rest of the file. If failed reads had only hidden the end, it would drop intact records above the recovery point.
func (r Repairer) confirmHoles(t *task.T, s *segment.Segment) error {
	x, err := r.folder.Extent(s)
	if err != nil {
		return err
	}
	holes, err := findHoles(t, x, nil)
	if err != nil {
		return err
	}
	isOpen := func(h segment.Hole) bool { return h.Open }
	was, is := slices.IndexFunc(x.Holes, isOpen), slices.IndexFunc(holes, isOpen)
	if was >= 0 && (is < 0 || holes[is].Pos > x.Holes[was].Pos) {
		s.Damage.ForgetHoles()
		return fmt.Errorf("%w: more of the segment is readable than the survey found", logview.ErrInterrupted)
	}
	return nil
}

// writePatched writes the .cleaned files of a patched segment, and returns their final paths.
func (r Repairer) writePatched(t *task.T, s *segment.Segment, patches []*patch) (written []string, err error) {
	x, err := r.folder.Extent(s)
	if err != nil {
		return nil, err
	}
	dk := r.folder.Disk()
	cfg := r.log.Snapshot().Settings
	txns, err := files.Read(t, dk, layout.SegmentName(r.folder.HeldPath(), s.Base, layout.TxnsSuffix))
	if err != nil && !errors.Is(err, disk.ErrNotExist) {
		return nil, err
	}
	aborted, _ := s.Txns.Load(t) // ignore the error: a damaged transaction index is copied unchanged, and recovery then rebuilds it
	seg := r.folder.Describe(s.Base, cfg.SegmentIndexBytes)
	log := layout.SegmentName(r.folder.HeldPath(), s.Base, layout.LogSuffix)
	err = files.WriteNew(t, dk, log+layout.CleanedSuffix, func(emit func([]byte) error) error {
		return patched(t, &x, patches, aborted, func(one []byte) error {
			if err := r.folder.AdmitTemporary(t, seg.Size(), int64(len(one))); err != nil {
				return err
			}
			if err := seg.Extend(one, cfg.IndexIntervalBytes); err != nil {
				return err
			}
			return emit(one)
		})
	})
	if err != nil {
		return nil, err
	}
	written = append(written, log)
	write := func(suffix string, content []byte) error {
		path := layout.SegmentName(r.folder.HeldPath(), s.Base, suffix)
		written = append(written, path)
		return files.WriteNew(t, dk, path+layout.CleanedSuffix, func(emit func([]byte) error) error { return emit(content) })
	}
	offsets, times := seg.IndexContents()
	err = errors.Join(write(layout.OffsetsSuffix, offsets), write(layout.TimesSuffix, times))
	if err == nil && len(txns) > 0 {
		err = write(layout.TxnsSuffix, txns)
	}
	return written, err
}

// TruncateUnloaded truncates a log that failed to load at the start of h, a damaged range of segment s. It removes
// the later segments before it truncates s, so that the damage is found again if a crash interrupts it. Call it
// within Log.Exclusive.
func (r Repairer) TruncateUnloaded(t *task.T, s *segment.Segment, h segment.Hole) error {
	segs := r.folder.Segments()
	n := slices.Index(segs, s) + 1
	if n == 0 {
		return nil // SurveyFiles has run again, and s is no longer in the segment list
	}
	if err := r.folder.DiscardDurably(t, segs[n:], false); err != nil || h.Missing {
		return err
	}
	return s.WithLog(t, func(f disk.File) error { return errors.Join(f.Truncate(t, h.Pos), f.Sync(t)) })
}
