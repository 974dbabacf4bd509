package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/epoch"
	"seedlog/storage/index"
	"seedlog/storage/record"
)

// extent is a segment at one instant, with what its batches must agree with. A batch's CRC covers
// neither its offset, its length nor its leader epoch.
type extent struct {
	seg    *segment
	size   int64
	end    int64 // all offsets are below it
	point  int64 // from this offset on, a bad batch may be a crash's torn tail
	epochs epoch.Cache
	holes  []hole
}

// extentOf describes segs[i] without the state of its log.
func extentOf(segs []*segment, i int) extent {
	x := extent{seg: segs[i], size: segs[i].size.Load(), end: math.MaxInt64, point: math.MaxInt64}
	if i+1 < len(segs) {
		x.end = segs[i+1].base
	}
	return x
}

// extent describes a segment of the log. It returns errMoved if the segment has left it.
func (l *Log) extent(s *segment) (extent, error) {
	holes := s.knownHoles()
	l.mu.Lock()
	defer l.mu.Unlock()
	segs := *l.segs.Load()
	i := floorSegment(segs, s.base)
	if i < 0 || segs[i] != s {
		return extent{}, errMoved
	}
	x := extentOf(segs, i)
	x.epochs, x.holes = l.epochs, holes
	if l.unloaded {
		x.point = l.synced
	} else {
		x.end = min(x.end, l.leo.offset)
	}
	return x, nil
}

// errKnownDamage is the error of a read that reaches a hole.
var errKnownDamage = fmt.Errorf("%w: the offsets await repair", ErrCorrupt)

// isDamage reports whether an error of a read points to damaged or unreadable bytes.
func isDamage(err error) bool {
	return errors.Is(err, errBadBatch) || errors.Is(err, disk.ErrIO) || errors.Is(err, index.ErrDamaged)
}

// verifier checks the batches of an extent in order.
type verifier struct {
	*extent
	next int64 // the offset after the previous batch
	// unlisted is an epoch that consecutive batches have against the epoch cache, or -1. The cache
	// is wrong then, not the batches.
	unlisted int32
}

func (x *extent) verifier(next int64) verifier { return verifier{x, next, epoch.None} }

// verify checks a batch that sc has just found.
func (v *verifier) verify(t *task.T, sc *scanner, b *batch) error {
	if err := v.checkOffsets(b); err != nil { // first, since it costs no read
		return err
	}
	if err := sc.check(t, b); err != nil {
		return err
	}
	return v.verifyHeader(t, sc, b)
}

func (v *verifier) checkOffsets(b *batch) error {
	// Only compaction leaves gaps, and not across the recovery point of the active segment.
	leaps := v.end == math.MaxInt64 && b.Magic == record.MagicV2 && b.BaseOffset > v.next && v.next < v.point && b.LastOffset() > v.point
	if b.BaseOffset < v.next || !v.seg.fits(b.LastOffset()) || b.LastOffset() >= v.end || leaps {
		return fmt.Errorf("%w at position %d: offset %d where %d is next", errBadBatch, b.pos, b.BaseOffset, v.next)
	}
	return nil
}

// verifyHeader checks the fields that the CRC does not cover.
func (v *verifier) verifyHeader(t *task.T, sc *scanner, b *batch) error {
	if err := v.checkOffsets(b); err != nil {
		return err
	}
	listed := v.epochs.EpochFor(b.LastOffset())
	otherEpoch := listed >= 0 && b.LeaderEpoch != listed && b.LeaderEpoch != epoch.None && b.LeaderEpoch != v.unlisted
	gap := b.BaseOffset > v.next && v.next < v.point
	if (gap || otherEpoch) && b.end()+record.LogOverhead+4 <= sc.limit && !v.holeAt(b.end()) {
		// The following batch decides. An offset that grew overlaps it, and a true gap does not.
		head, err := sc.peek(t, b.end(), record.LogOverhead+4)
		if err != nil {
			return err
		}
		offset, e := baseOffsetOf(head), int32(binary.BigEndian.Uint32(head[record.LogOverhead:]))
		overlaps := v.next < offset && offset < b.NextOffset()
		follows := offset >= b.NextOffset() && offset < v.end && v.seg.fits(offset)
		if gap && (overlaps || !follows && b.NextOffset() < v.point) { // above the point it may be torn
			return fmt.Errorf("%w at position %d: offset %d is followed by %d", errBadBatch, b.pos, b.LastOffset(), offset)
		}
		if otherEpoch && e == b.LeaderEpoch && e != v.epochs.EpochFor(offset) {
			v.unlisted, otherEpoch = e, false
		}
	}
	if otherEpoch {
		return fmt.Errorf("%w at position %d: offset %d has leader epoch %d, expected %d", errBadBatch, b.pos, b.BaseOffset, b.LeaderEpoch, listed)
	}
	v.next = b.NextOffset()
	return nil
}

func (x *extent) holeAt(pos int64) bool {
	return slices.ContainsFunc(x.holes, func(h hole) bool { return h.pos == pos })
}

// visitor is called for a batch, and returns whether to go on.
type visitor func(sc *scanner, b *batch) (bool, error)

// walk verifies and visits the batches that reach the offset. buf is memory to reuse.
func (x *extent) walk(t *task.T, offset int64, buf *[]byte, visit visitor) error {
	pos, err := x.seg.floor(t, offset-1, buf)
	if err != nil {
		return err
	}
	v := x.verifier(x.seg.base)
	indexed := pos > 0 // the index says that the first batch lies below the offset
	for _, h := range x.holes {
		if h.To <= offset && h.end > pos {
			pos, v.next, indexed = h.end, h.To, false
		} else if h.From <= offset && offset < h.To {
			return errKnownDamage
		}
	}
	return x.seg.files.with(t, &x.seg.log, func(f disk.File) error {
		sc := scanner{file: f, pos: pos, limit: x.size, chunk: replayChunk, buf: (*buf)[:0]}
		defer func() { *buf = sc.buf }()
		var b batch
		for more := true; more; indexed = false {
			if x.holeAt(sc.pos) {
				return errKnownDamage
			}
			if b, more, err = sc.next(t); !more {
				return err
			}
			if indexed && b.LastOffset() < offset && b.end() < x.size {
				v.next = b.NextOffset()
				if b.LeaderEpoch != x.epochs.EpochFor(b.LastOffset()) {
					v.unlisted = b.LeaderEpoch
				}
				if b.size > replayChunk { // too large to read for nothing
					continue
				}
				err = sc.check(t, &b)
			} else if err = v.verify(t, &sc, &b); err == nil && b.LastOffset() >= offset {
				more, err = visit(&sc, &b)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// walkVerified is extent.walk for a segment of the log. It reports damage for repair, and returns
// ErrCorrupt for it.
func (l *Log) walkVerified(t *task.T, s *segment, offset int64, buf *[]byte, visit visitor) error {
	x, err := l.extent(s)
	if err != nil {
		return err
	}
	return l.suspect(s, offset, x.walk(t, offset, buf, visit))
}

// walkTrusting is segment.walk, but verifies the batches unless they are in the page cache.
func (x extent) walkTrusting(t *task.T, pos int64, visit visitor) error {
	cached, v := x.seg.cached(t, pos, x.size-pos), x.verifier(x.seg.base)
	return x.seg.walk(t, pos, x.size, replayChunk, func(sc *scanner, b *batch) (bool, error) {
		if !cached {
			if err := v.verify(t, sc, b); err != nil {
				return false, err
			}
		}
		return visit(sc, b)
	})
}

// baseOffsetOf reads the first field of a batch.
func baseOffsetOf(head []byte) int64 { return int64(binary.BigEndian.Uint64(head)) }
