package storage

import (
	"errors"
	"fmt"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/index"
)

// ErrNoCopy means that no replica could supply the damaged offsets.
var ErrNoCopy = errors.New("no replica has an intact copy")

// errSpansHoleEnd comes with ErrNoCopy if a peer's batch begins in a hole and ends after it.
var errSpansHoleEnd = errors.New("another replica's batch reaches beyond them")

// ReadForRepair is Read for another replica's Repair. It returns verified batches only, committed or
// not, and also works on an unloaded log. An empty result means that the log does not have the offset.
func (l *Log) ReadForRepair(t *task.T, offset int64, maxBytes int32, f *Fetched) error {
	f.Release()
	f.Aborted = f.Aborted[:0]
	if err := l.repairable(); err != nil {
		return err
	}
	now := l.cleanupView()
	v := snapshot{segs: now.segs, generation: now.generation, bound: unresolved(max(now.LogEnd, now.SyncedEnd))}
	f.LogStartOffset = now.LogStart
	for i := floorSegment(v.segs, offset); i >= 0 && i < len(v.segs) && max(offset, v.segs[i].base) < v.bound.offset; i++ {
		s := v.segs[i]
		_ = l.loadSegment(t, s) // without an index, the read begins at the start of the segment
		at, err := l.verifyRead(t, s, offset, int64(maxBytes), s.size.Load())
		if err != nil {
			return err
		}
		if at.size > 0 {
			if err := l.pin(t, &v, s, at.pos, at.limit-at.pos, f); err != nil {
				return err
			}
			return l.collectAborted(t, &v, i, offset, at.limit, f)
		}
	}
	return nil
}

// Repair fills the holes that Survey found with batches from the peers. It repairs what it can, and
// returns ErrNoCopy for the rest.
func (l *Log) Repair(t *task.T, peers []Peer) error {
	var failed error
	for _, s := range *l.segs.Load() {
		if len(s.knownHoles()) > 0 {
			failed = errors.Join(failed, l.repairSegment(t, s, peers))
		}
	}
	return failed
}

// repairSegment overwrites each hole for which a peer has the very bytes. Otherwise the replicas
// were compacted differently or the blocks are unreadable, and it writes a new segment.
func (l *Log) repairSegment(t *task.T, s *segment, peers []Peer) error {
	x, cuts, err := l.stableExtent(t, s)
	if err != nil {
		return err
	}
	var patches []*patch
	var failed error
	for _, h := range x.holes {
		p, err := planPatch(t, &x, h, l.LogStartOffset(), peers)
		switch {
		case errors.Is(err, errSpansHoleEnd) && x.end <= x.point && !h.missing:
			// What follows the hole only looks intact: a misdirected write left another log's batches.
			h.end, h.To = x.size, x.end
			if p, err := planPatch(t, &x, h, l.LogStartOffset(), peers); err == nil && p.identical {
				return errors.Join(failed, l.overwrite(t, s, cuts, p))
			}
		case err != nil:
		case p.identical && h.writable():
			err = l.overwrite(t, s, cuts, p)
		default:
			patches = append(patches, p)
		}
		failed = errors.Join(failed, err)
	}
	if failed != nil || len(patches) == 0 {
		return failed
	}
	if l.Unloaded() {
		err = l.whileUnchanged(t, s, cuts, func() error { return l.replaceUnloaded(t, s, patches) })
	} else {
		err = l.replaceSegment(t, s, patches)
	}
	if err != nil {
		return err
	}
	for _, p := range patches {
		l.observe(Event{Kind: LogRepaired, From: p.From, Offset: p.To, Bytes: p.bytes})
	}
	return nil
}

// writable reports whether the hole's bytes can be overwritten in place.
func (h *hole) writable() bool { return !h.missing && !errors.Is(h.cause, disk.ErrIO) }

// overwrite repairs a hole in place. It changes damaged bytes only, so a crash can lose nothing.
func (l *Log) overwrite(t *task.T, s *segment, cuts int64, p *patch) error {
	online := !l.Unloaded()
	if online {
		_ = l.Flush(t) // most of the flush below, before appends have to wait for it
	}
	w := rewriter{at: p.pos}
	flush := func() error {
		// A concurrent sync could miss an error that this one is told of.
		if online {
			if err := l.syncUntil(t, func() bool { return l.synced >= l.leo.offset && len(l.unsealed) == 0 && !l.syncing }); err != nil {
				return err
			}
		}
		end := w.at + int64(len(w.buf))
		err := s.files.with(t, &s.log, func(f disk.File) error { return w.flush(t, f) })
		if w.at = end; err == nil {
			err = l.syncHandle(t, &s.log)
		}
		if err != nil {
			return l.failed(t, err)
		}
		return nil
	}
	err := p.copy(t, func(one []byte) error {
		if !p.identical {
			return ErrInterrupted // the peer has compacted meanwhile
		}
		if w.buf = append(w.buf, one...); len(w.buf) < replacementChunk {
			return nil
		}
		return l.whileUnchanged(t, s, cuts, flush)
	})
	if err == nil && !p.identical {
		err = ErrInterrupted
	}
	if err != nil {
		return err
	}
	return l.whileUnchanged(t, s, cuts, func() error {
		if err := flush(); err != nil {
			return err
		}
		s.mu.Lock()
		s.holes = slices.DeleteFunc(slices.Clone(s.holes), func(h hole) bool { return h.pos == p.pos })
		s.suspected = true // Survey confirms the repair
		s.mu.Unlock()
		l.forgetPositions()
		l.observe(Event{Kind: LogRepaired, From: p.From, Offset: p.To, Bytes: p.bytes})
		return nil
	})
}

// replaceSegment swaps a segment for a copy with the patches in place of its holes, and new indexes.
func (l *Log) replaceSegment(t *task.T, s *segment, patches []*patch) error {
	if l.active() == s {
		if err := l.Roll(t); err != nil {
			return err
		}
	}
	// The patches may bring back records that compaction has removed here.
	l.enter(t)
	err := l.invalidateCleanup(t, s.base)
	l.gate.Leave(t)
	if err != nil {
		return err
	}
	x, cuts, err := l.stableExtent(t, s)
	if err != nil {
		return err
	}
	if len(x.holes) != len(patches) {
		return ErrInterrupted // it was truncated
	}
	r, err := l.beginReplacement(t, []*segment{s}, cuts)
	if err != nil {
		return err
	}
	defer r.close(t)
	if r.aborted, err = s.loadTxns(t); err != nil {
		return err
	}
	if err := x.patched(t, patches, r.aborted, func(one []byte) error { return r.add(t, one) }); err != nil {
		return err
	}
	return r.commit(t)
}

// patched emits the batches of the extent with the patches in place of its holes. aborted is the
// segment's transaction index.
func (x *extent) patched(t *task.T, patches []*patch, aborted []index.Txn, emit func(one []byte) error) error {
	v, pos := x.verifier(x.seg.base), int64(0)
	copyTo := func(limit int64) error {
		if pos >= limit {
			return nil
		}
		err := x.seg.walk(t, pos, limit, replacementChunk, func(sc *scanner, b *batch) (bool, error) {
			if err := v.verify(t, sc, b); err != nil {
				return false, err
			}
			one, err := sc.verified(t, b)
			if err != nil {
				return false, err
			}
			return true, emit(one)
		})
		if !errors.Is(err, errBadBatch) {
			return err
		}
		if v.next >= x.point {
			return nil // a torn tail, which recovery would cut
		}
		x.seg.mu.Lock()
		defer x.seg.mu.Unlock()
		x.seg.integrity = integrity{suspected: true}
		return fmt.Errorf("%w: more damage since the survey: %w", ErrInterrupted, err)
	}
	for _, p := range patches {
		if err := copyTo(p.pos); err != nil {
			return err
		}
		p.markers = aborted
		if err := p.copy(t, emit); err != nil {
			return err
		}
		pos, v.next = p.end, p.To
	}
	return copyTo(x.size)
}

// holeAt returns the known hole that holds the offset, and its segment or nil.
func (l *Log) holeAt(offset int64) (*segment, hole) {
	for _, s := range *l.segs.Load() {
		for _, h := range s.knownHoles() {
			if h.From <= offset && offset < h.To {
				return s, h
			}
		}
	}
	return nil, hole{}
}

// RepairBelow repairs the part of a hole that lies below the offset at which the log has diverged
// from the peers. The next Survey finds the rest. It reports false without an error if the peers
// have that part, but it cannot be written in place.
func (l *Log) RepairBelow(t *task.T, offset int64, peers []Peer) (repaired bool, err error) {
	s, h := l.holeAt(offset)
	if s == nil {
		return false, ErrInterrupted
	}
	x, cuts, err := l.stableExtent(t, s)
	if err != nil {
		return false, err
	}
	if !slices.ContainsFunc(x.holes, func(o hole) bool { return o.Damage == h.Damage }) {
		return false, ErrInterrupted // it was truncated
	}
	part := h
	part.To, part.open = offset, true // its size is unknown
	p, err := planPatch(t, &x, part, l.LogStartOffset(), peers)
	if err != nil || !p.identical || !h.open && p.pos+p.bytes > h.end || !h.writable() {
		return false, err
	}
	p.end, p.open = p.pos+p.bytes, false
	err = l.overwrite(t, s, cuts, p)
	return err == nil, err
}

// DropDamaged truncates the log at the beginning of the damage that holds the offset. It is for
// a follower whose log has diverged from the leader's there, so that no replica has a copy.
func (l *Log) DropDamaged(t *task.T, offset int64) error {
	s, h := l.holeAt(offset)
	switch {
	case s == nil:
		return ErrInterrupted
	case l.Unloaded():
		return l.truncateUnloaded(t, s, h)
	}
	return l.TruncateTo(t, h.From)
}
