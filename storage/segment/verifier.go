package segment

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

// Extent is a snapshot of a segment, with the bounds and epochs that its batches must match. These checks are
// needed because a batch's CRC does not cover its offset, length or leader epoch.
type Extent struct {
	Segment *Segment
	Size    int64
	End     int64 // every offset in the segment must be less than End
	Point   int64 // the recovery point; from this offset on, a bad batch may be a write that a crash tore
	Epochs  epoch.Cache
	Holes   []Hole
}

// ExtentOf returns the Extent of segs[i], without a recovery point, leader epochs or known holes.
func ExtentOf(segs []*Segment, i int) Extent {
	x := Extent{Segment: segs[i], Size: segs[i].Size(), End: math.MaxInt64, Point: math.MaxInt64}
	if i+1 < len(segs) {
		x.End = segs[i+1].Base
	}
	return x
}

// errKnownDamage is the error of a read that reaches a [Hole], a part of the segment that is known to be
// damaged.
var errKnownDamage = fmt.Errorf("%w: the offsets await repair", ErrCorrupt)

// IsDamage reports whether an error of a read points to damaged or unreadable bytes.
func IsDamage(err error) bool {
	return errors.Is(err, ErrBadBatch) || errors.Is(err, disk.ErrIO) || errors.Is(err, index.ErrDamaged)
}

// verifier checks the batches of an extent in order.
type verifier struct {
	*Extent
	Next int64 // the offset after the previous batch
	// unlisted is a leader epoch that consecutive intact batches carry although the epoch cache gives them a different
	// epoch. Damage is unlikely to change two batches alike, so the cache is then assumed to be wrong. The value
	// is -1 if there is no such epoch.
	unlisted int32
}

// Verifier returns a verifier for consecutive batches of x. It expects the first batch at the given offset.
func (x *Extent) Verifier(next int64) verifier { return verifier{x, next, epoch.None} }

// Accept moves past a batch without checking it.
func (v *verifier) Accept(b *Batch) {
	v.Next = b.NextOffset()
	if b.LeaderEpoch != v.Epochs.EpochFor(b.LastOffset()) {
		v.unlisted = b.LeaderEpoch
	}
}

// Verify checks a batch that sc has just found.
func (v *verifier) Verify(t *task.T, sc *Scanner, b *Batch) error {
	if err := v.CheckOffsets(b); err != nil { // checked first, because it needs no disk read
		return err
	}
	if err := sc.Check(t, b); err != nil {
		return err
	}
	return v.VerifyHeader(t, sc, b)
}

// CheckOffsets checks that the offsets of b may follow the previous batch, and lie within the segment.
func (v *verifier) CheckOffsets(b *Batch) error {
	// Only compaction leaves offset gaps, and it never touches the active segment. So a gap across the recovery
	// point in that segment is damage.
	active := v.End == math.MaxInt64
	gapAcrossPoint := b.BaseOffset > v.Next && v.Next < v.Point && b.LastOffset() > v.Point
	leaps := active && b.Magic == record.MagicV2 && gapAcrossPoint
	if b.BaseOffset < v.Next || leaps {
		return fmt.Errorf("%w at position %d: offset %d where %d is next", ErrBadBatch, b.Pos, b.BaseOffset, v.Next)
	}
	if !v.Segment.Fits(b.LastOffset()) || b.LastOffset() >= v.End {
		return fmt.Errorf("%w at position %d: its last offset, %d, is outside the segment", ErrBadBatch, b.Pos, b.LastOffset())
	}
	return nil
}

// VerifyHeader checks the fields that the CRC does not cover.
func (v *verifier) VerifyHeader(t *task.T, sc *Scanner, b *Batch) error {
	if err := v.CheckOffsets(b); err != nil {
		return err
	}
	if b.Magic < record.MagicV2 {
		return v.verifyLegacy(t, sc, *b)
	}
	listed := v.Epochs.EpochFor(b.LastOffset())
	otherEpoch := listed >= 0 && b.LeaderEpoch != listed && b.LeaderEpoch != epoch.None && b.LeaderEpoch != v.unlisted
	gap := b.BaseOffset > v.Next && v.Next < v.Point
	suspect := gap || otherEpoch
	if suspect && b.End()+record.LogOverhead+4 <= sc.limit && !v.holeAt(b.End()) {
		// Compare b with the next batch. If their offsets overlap, then a gap before b comes from damage to b's base
		// offset, and not from compaction.
		head, err := sc.Peek(t, b.End(), record.LogOverhead+4)
		if err != nil {
			return err
		}
		offset := BaseOffsetOf(head)
		e := int32(binary.BigEndian.Uint32(head[record.LogOverhead:]))
		overlaps := v.Next < offset && offset < b.NextOffset()
		follows := offset >= b.NextOffset() && offset < v.End && v.Segment.Fits(offset)
		nextIsSynced := b.NextOffset() < v.Point // otherwise a crash may have torn the next batch, so only an overlap counts
		contradicted := overlaps || (!follows && nextIsSynced)
		if gap && contradicted {
			return fmt.Errorf("%w at position %d: offset %d is followed by %d", ErrBadBatch, b.Pos, b.LastOffset(), offset)
		}
		if otherEpoch && e == b.LeaderEpoch && e != v.Epochs.EpochFor(offset) {
			// A misdirected write that ends within a batch leaves such a header too, so only an intact batch confirms the epoch.
			confirmed, err := sc.IntactAt(t, b.End())
			if err != nil {
				return err
			}
			if confirmed {
				v.unlisted = e
				otherEpoch = false
			}
		}
	}
	if otherEpoch {
		return fmt.Errorf("%w at position %d: offset %d has leader epoch %d, expected %d", ErrBadBatch, b.Pos, b.BaseOffset, b.LeaderEpoch, listed)
	}
	v.Next = b.NextOffset()
	return nil
}

func (x *Extent) holeAt(pos int64) bool {
	return slices.ContainsFunc(x.Holes, func(h Hole) bool { return h.Pos == pos })
}

// Visitor is called for a batch, and returns whether to continue.
type Visitor func(sc *Scanner, b *Batch) (bool, error)

// Walk verifies each batch whose last offset is at least offset, and calls visit for it. buf is memory to
// reuse.
func (x *Extent) Walk(t *task.T, offset int64, buf *[]byte, visit Visitor) error {
	pos, err := x.Segment.Floor(t, offset-1, buf)
	if err != nil {
		return err
	}
	v := x.Verifier(x.Segment.Base)
	indexed := pos > 0 // pos came from the offset index, so the batch at pos should end below offset
	for _, h := range x.Holes {
		if h.To <= offset && h.End > pos {
			pos = h.End
			v.Next = h.To
			indexed = false
		} else if h.From <= offset && offset < h.To {
			return errKnownDamage
		}
	}
	return x.Segment.files.With(t, &x.Segment.log, func(f disk.File) error {
		sc := Scanner{file: f, pos: pos, limit: x.Size, chunk: ReplayChunk, buf: (*buf)[:0]}
		defer func() { *buf = sc.buf }()
		var b Batch
		for more := true; more; indexed = false {
			if x.holeAt(sc.pos) {
				return errKnownDamage
			}
			b, more, err = sc.Next(t)
			if !more {
				return err
			}
			if indexed && b.LastOffset() < offset && b.End() < x.Size {
				v.Accept(&b)
				if b.Bytes > ReplayChunk { // the batch is only being skipped, so a large one is not worth reading to verify it
					continue
				}
				err = sc.Check(t, &b)
			} else {
				err = v.Verify(t, &sc, &b)
				if err == nil && b.LastOffset() >= offset {
					more, err = visit(&sc, &b)
				}
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// Replay is like Segment.Walk, but verifies the batches. If the caller has just verified them, it skips that for
// batches in the page cache. The cache alone proves nothing, because read-ahead also loads damaged bytes.
func (x Extent) Replay(t *task.T, pos int64, verified bool, visit Visitor) error {
	trusted := verified && x.Segment.Cached(t, pos, x.Size-pos)
	v := x.Verifier(x.Segment.Base)
	return x.Segment.Walk(t, pos, x.Size, ReplayChunk, func(sc *Scanner, b *Batch) (bool, error) {
		if !trusted {
			if err := v.Verify(t, sc, b); err != nil {
				return false, err
			}
		}
		return visit(sc, b)
	})
}

// Step reads and verifies the next batch.
func (v *verifier) Step(t *task.T, sc *Scanner) (Batch, error) {
	b, _, err := sc.Next(t)
	if err == nil {
		err = v.Verify(t, sc, &b)
	}
	return b, err
}
