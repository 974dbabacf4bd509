package repair

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/files"
	"seedlog/storage/index"
	"seedlog/storage/logview"
	"seedlog/storage/segment"
)

// ErrNoCopy means that no replica could supply the damaged offsets.
var ErrNoCopy = errors.New("no replica has an intact copy")

// Repair fills the holes (damaged or missing parts of segments) that Survey found, using batches from the
// peers. It repairs what it can, and returns ErrNoCopy for the rest. Valid batches below expiredBelow stay, because
// only [Repairer.RepairExpired] can replace them safely.
func (r Repairer) Repair(t *task.T, peers []Peer, expiredBelow int64) error {
	var failed error
	for _, s := range r.folder.Segments() {
		if len(s.Damage.Holes()) > 0 {
			failed = errors.Join(failed, r.repairSegment(t, s, peers, expiredBelow))
		}
	}
	return failed
}

// repairSegment overwrites each hole for which a peer has exactly the lost bytes. It writes a new segment
// instead if valid batches differ from the peer's too, or if the disk blocks are unreadable.
func (r Repairer) repairSegment(t *task.T, s *segment.Segment, peers []Peer, expiredBelow int64) error {
	x, invalidations, err := r.stableExtent(t, s)
	if err != nil {
		return err
	}
	v := r.log.Snapshot()
	part, source, err := r.difference(t, &x, expiredBelow, peers)
	if err != nil {
		return err
	}
	var patches []*patch
	holes := x.Holes
	if source != nil {
		p, err := planToSegmentEnd(t, &x, part, v.LogStart, append([]Peer{source}, peers...))
		if err != nil {
			return err
		}
		p.adopted = true
		p.compacted = v.Settings.Compact || v.CleanerOffset > 0
		patches = append(patches, p)
		holes = slices.DeleteFunc(slices.Clone(holes), func(h segment.Hole) bool { return part.Pos <= h.Pos && h.End <= part.End })
	}

	var failed error
	for _, h := range holes {
		p, err := planToSegmentEnd(t, &x, h, v.LogStart, peers)
		if errors.Is(err, ErrNoCopy) && h.Missing {
			// The local epoch cache may be lost or outdated too, so retry with the peers that match the batch after the hole.
			p, err = planPatch(t, &x, h, v.LogStart, r.peersByNextBatch(t, h, peers))
			if errors.Is(err, ErrNoCopy) && x.Epochs.Len() == 0 {
				err = fmt.Errorf("%w: %w", err, errEpochsLost)
			}
		}
		switch {
		case err != nil:
		// If batches differ, the holes stay until those are replaced too. Nothing else would show the damage after a failure.
		// Nor would anything show that a write beyond the recovery point is unfinished.
		case p.identical && h.Writable() && source == nil && p.To == h.To:
			err = r.overwrite(t, s, invalidations, p)
		default:
			patches = append(patches, p)
		}
		failed = errors.Join(failed, err)
	}
	if failed != nil || len(patches) == 0 {
		return failed
	}
	slices.SortFunc(patches, func(a, b *patch) int { return cmp.Compare(a.From, b.From) })
	if r.log.Snapshot().Unloaded {
		err = r.whileUnchanged(t, s, invalidations, func() error { return r.patchUnloaded(t, s, patches) })
	} else {
		err = r.replaceSegment(t, s, patches)
	}
	if err != nil {
		return err
	}
	if r.log.Snapshot().Unloaded {
		s.Damage.ForgetHoles() // so that the next Survey reads the new file
	}
	for _, p := range patches {
		r.host.Repaired(p.Range, p.bytes)
	}
	return nil
}

// overwrite repairs a hole in place. It changes only bytes that are already damaged, so a crash during the
// write cannot lose intact data.
func (r Repairer) overwrite(t *task.T, s *segment.Segment, invalidations int64, p *patch) error {
	online := !r.log.Snapshot().Unloaded
	if online {
		_ = r.flush(t) // sync most data now, because the sync below blocks appends
	}
	w := files.Chunk{At: p.Pos}
	prepare := func() error {
		if !online {
			return r.host.BeforePatch(t, s.Base, p.losesTail())
		}
		// Wait for other syncs. The kernel reports a write error to only one sync, so of two concurrent syncs one
		// could wrongly succeed.
		return r.host.SyncIdle(t)
	}
	flush := func() error {
		if err := prepare(); err != nil {
			return err
		}
		end := w.At + int64(len(w.Buf))
		err := s.WithLog(t, func(f disk.File) error { return w.Flush(t, f) })
		w.At = end
		if err == nil {
			err = s.SyncLog(t)
		}
		if err != nil {
			return r.host.Fail(t, err)
		}
		return nil
	}
	err := p.copy(t, func(one []byte) error {
		if !p.identical {
			return logview.ErrInterrupted // the peer has compacted meanwhile
		}
		w.Buf = append(w.Buf, one...)
		if len(w.Buf) < task.Knob(t.Runtime(), "repair-write-bytes", 128, files.ChunkBytes) {
			return nil
		}
		return r.whileUnchanged(t, s, invalidations, flush)
	})
	if err == nil && !p.identical {
		err = logview.ErrInterrupted
	}
	if err != nil {
		return err
	}
	return r.whileUnchanged(t, s, invalidations, func() error {
		if err := flush(); err != nil {
			return err
		}
		s.Damage.Filled(p.Pos)
		r.host.ForgetPositions()
		r.host.Repaired(p.Range, p.bytes)
		return nil
	})
}

// replaceSegment replaces s with a copy that has the patches in place of the holes, and that has new indexes.
func (r Repairer) replaceSegment(t *task.T, s *segment.Segment, patches []*patch) error {
	if segs := r.folder.Segments(); segs[len(segs)-1] == s {
		if err := r.log.Roll(t); err != nil {
			return err
		}
	}
	// The patches may bring back records that local compaction has removed, so make the cleaner process this
	// segment again.
	if err := r.host.Uncompact(t, s.Base); err != nil {
		return err
	}
	x, invalidations, err := r.stableExtent(t, s)
	if err != nil {
		return err
	}
	if !stillFit(patches, &x) {
		return logview.ErrInterrupted // the log was truncated meanwhile
	}
	out, err := r.host.ReplaceForRepair(t, s, invalidations, slices.ContainsFunc(patches, func(p *patch) bool { return p.adopted }))
	if err != nil {
		return err
	}
	defer out.Close(t)
	aborted, err := s.Txns.Load(t)
	if err != nil {
		return err
	}
	if err := patched(t, &x, patches, aborted, func(one []byte) error { return out.Add(t, one) }); err != nil {
		return err
	}
	return out.Commit(t, aborted, nil)
}

// stillFit reports whether the patches cover all the extent's holes, and no truncation or repair has
// invalidated them.
func stillFit(patches []*patch, x *segment.Extent) bool {
	uncovered := func(h segment.Hole) bool {
		return !slices.ContainsFunc(patches, func(p *patch) bool { return p.Pos <= h.Pos && h.End <= p.End })
	}
	outdated := func(p *patch) bool {
		truncated := p.End > x.Size || p.epochs.EpochFor(p.To-1) != x.Epochs.EpochFor(p.To-1)
		repaired := !p.adopted && !slices.ContainsFunc(x.Holes, func(h segment.Hole) bool { return h.Pos == p.Pos })
		return truncated || repaired
	}
	return !slices.ContainsFunc(x.Holes, uncovered) && !slices.ContainsFunc(patches, outdated)
}

// patched emits the batches of the extent with the patches in place of its holes. The argument "aborted" holds
// the entries of the segment's transaction index.
func patched(t *task.T, x *segment.Extent, patches []*patch, aborted []index.Txn, emit func(one []byte) error) error {
	v := x.Verifier(x.Segment.Base)
	pos := int64(0)
	// copyTo emits the batches before limit. The verifier may compare them with those before visible.
	copyTo := func(limit, visible int64) error {
		if pos >= limit {
			return nil
		}
		err := x.Segment.Walk(t, pos, visible, files.ChunkBytes, func(sc *segment.Scanner, b *segment.Batch) (bool, error) {
			if err := v.Verify(t, sc, b); err != nil {
				return false, err
			}
			one, err := sc.Verified(t, b)
			if err != nil {
				return false, err
			}
			return b.End() < limit, emit(one)
		})
		if !errors.Is(err, segment.ErrBadBatch) {
			return err
		}
		if v.Next >= x.Point {
			return nil // damage at or above the recovery point is a torn tail, which recovery would truncate anyway
		}
		x.Segment.Damage.ForgetHoles()
		return fmt.Errorf("%w: more damage was found during the repair: %w", logview.ErrInterrupted, err)
	}
	for _, p := range patches {
		visible := p.Pos
		if p.End == p.Pos { // the patch only fills a gap, and the batch after it may confirm the leader epoch of the one before it
			visible = x.Size
		}
		if err := copyTo(p.Pos, visible); err != nil {
			return err
		}
		p.markers = aborted
		if err := p.copy(t, emit); err != nil {
			return err
		}
		pos = p.End
		v.Next = p.To
	}
	return copyTo(x.Size, x.Size)
}

// RepairBelow repairs the hole that contains offset, but only the part below offset. It is for a log that
// diverges from the peers at offset. The next Survey finds the rest of the hole. RepairBelow returns false and
// no error if the peers' batches are available but cannot be written over the damaged bytes in place.
func (r Repairer) RepairBelow(t *task.T, offset int64, peers []Peer) (repaired bool, err error) {
	s, h := segment.HoleOf(r.folder.Segments(), offset)
	if s == nil {
		return false, logview.ErrInterrupted
	}
	x, invalidations, err := r.stableExtent(t, s)
	if err != nil {
		return false, err
	}
	if !slices.ContainsFunc(x.Holes, func(o segment.Hole) bool { return o.Range == h.Range }) {
		return false, logview.ErrInterrupted // the log was truncated meanwhile
	}
	part := h
	part.To, part.Open = offset, true // Open, because the byte position at which this part ends is unknown
	p, err := planPatch(t, &x, part, r.log.Snapshot().LogStart, peers)
	if err != nil || !p.identical {
		return false, err
	}
	overflows := !h.Open && p.Pos+p.bytes > h.End
	if overflows || !h.Writable() {
		return false, nil
	}
	p.End = p.Pos + p.bytes
	p.Open = false
	err = r.overwrite(t, s, invalidations, p)
	return err == nil, err
}
