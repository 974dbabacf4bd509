package repair

import (
	"errors"
	"fmt"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/logview"
	"seedlog/storage/record"
	"seedlog/storage/segment"
)

// holesRemain reports whether each of x's holes (damaged ranges) still begins with a bad batch. A hole
// disappears if its read error was transient.
func holesRemain(t *task.T, x *segment.Extent) bool {
	return !slices.ContainsFunc(x.Holes, func(h segment.Hole) bool {
		v := x.Verifier(h.From)
		return h.Pos < x.Size && x.Segment.Walk(t, h.Pos, x.Size, segment.LookupChunk, func(sc *segment.Scanner, b *segment.Batch) (bool, error) {
			return false, v.Verify(t, sc, b)
		}) == nil
	})
}

// findHoles reads the whole segment that x describes, and returns its damaged parts. It calls the callback, if
// not nil, for each intact batch.
func findHoles(t *task.T, x segment.Extent, note func(b *segment.Batch)) (holes []segment.Hole, err error) {
	x.Holes = nil
	err = x.Segment.WithLog(t, func(f disk.File) error {
		sc := segment.NewScanner(retryingFile{f}, 0, x.Size, segment.ReplayChunk, nil)
		holes, err = scanHoles(t, &x, &sc, note)
		return err
	})
	return holes, err
}

// surveyReads is how often a survey tries a read before it takes the bytes for damaged.
const surveyReads = 3

// retryingFile repeats the reads that fail with disk.ErrIO. A transient error would otherwise begin a hole, or hide the end of one.
// A hole without an end covers the records above the recovery point too, and its repair drops them.
type retryingFile struct{ disk.File }

func (f retryingFile) ReadAt(t *task.T, p []byte, off int64) (n int, err error) {
	for range surveyReads {
		n, err = f.File.ReadAt(t, p, off)
		if !errors.Is(err, disk.ErrIO) {
			break
		}
	}
	return n, err
}

func scanHoles(t *task.T, x *segment.Extent, sc *segment.Scanner, note func(b *segment.Batch)) (holes []segment.Hole, err error) {
	v := x.Verifier(x.Segment.Base)
	var stray segment.Hole // the last batches, if they have another leader epoch than the listed one
	for epoch := int32(0); sc.Position() < x.Size && v.Next < x.Point; {
		if t.Stopping() {
			return nil, logview.ErrInterrupted
		}
		pos := sc.Position()
		next := v.Next
		b, err := v.Step(t, sc)
		if err == nil {
			// The verifier lets consecutive batches overrule the listed epoch. If a lower one follows, they are another log's.
			listed := x.Epochs.EpochFor(b.LastOffset())
			switch {
			case listed >= 0 && b.LeaderEpoch > listed && stray.Cause == nil:
				stray = segment.Hole{Range: segment.Range{From: next}, Pos: pos, Epoch: epoch, Limit: x.End, Cause: errEpoch}
			case b.LeaderEpoch == listed && b.LeaderEpoch < epoch && stray.Cause != nil:
				stray.End, stray.To = pos, b.BaseOffset
				holes = addHole(holes, stray)
				epoch = stray.Epoch
				stray.Cause = nil
			case b.LeaderEpoch <= listed:
				stray.Cause = nil
			}
			epoch = max(epoch, b.LeaderEpoch)
			if note != nil {
				note(&b)
			}
			continue
		}
		if !segment.IsDamage(err) {
			return nil, err
		}
		h := segment.Hole{Range: segment.Range{From: v.Next}, Pos: pos, Epoch: epoch, Limit: x.End, Cause: err}
		h.End, h.To = holeEnd(t, x, sc, &h, &b)
		if h.To > x.Point {
			h.End = x.Size
			h.To = x.Point
			h.Open = true
		}
		holes = addHole(holes, h)
		stray.Cause = nil
		sc.MoveTo(h.End)
		v.Next = h.To
	}
	if to := min(x.End, x.Point); x.End > x.Point && v.Next < to {
		cause := fmt.Errorf("%w at position %d: the file ends", segment.ErrBadBatch, x.Size)
		holes = append(holes, segment.Hole{Range: segment.Range{From: v.Next, To: to}, Pos: x.Size, End: x.Size, Open: true, Cause: cause})
	}
	return holes, nil
}

// addHole appends h. If one misdirected write can have caused both h and the last hole, the batches between the two may be
// another log's. They then become part of one hole, so that neither clients nor other replicas get them.
func addHole(holes []segment.Hole, h segment.Hole) []segment.Hole {
	crossesSectors := func(h segment.Hole) bool { return h.End/sectorBytes*sectorBytes >= h.Pos }
	n := len(holes) - 1
	if n < 0 || h.Pos-holes[n].End > misdirectedBytes || !crossesSectors(holes[n]) || !crossesSectors(h) {
		return append(holes, h)
	}
	holes[n].End = h.End
	holes[n].To = h.To
	holes[n].Open = h.Open
	if !h.Writable() {
		holes[n].Cause = h.Cause
	}
	return holes
}

// holeEnd finds the position and the offset of the first intact batch after the bad one.
func holeEnd(t *task.T, x *segment.Extent, sc *segment.Scanner, h *segment.Hole, bad *segment.Batch) (pos, offset int64) {
	// If the file ends within the bad batch, all later bytes are its records. A value can hold whole batches, and the
	// search below would serve those as records of the log.
	if sc.EndsWithin(t, h.Pos, restOf(x, h)) {
		return x.Size, x.End
	}
	s := holeSearch{Extent: x, sc: sc, after: h.From}
	if bad.Bytes > 0 && bad.Pos == h.Pos {
		_ = sc.Widen(t, bad) // if Widen cannot determine the batch's offset range, the offsets in its header are used instead
	}
	// Usually only one field is damaged, so first try the position that the bad batch's length points to.
	pos = h.Pos + bad.Bytes
	if bad.Bytes > 0 && pos < x.Size {
		s.expectedAt = pos
		s.expected = h.From + int64(bad.LastOffsetDelta) + 1
		if last := bad.LastOffset(); last >= s.expected && last < x.End && x.Segment.Fits(last) {
			s.expected = last + 1 // the header's higher offsets may be right, if compaction left a gap before the batch
		}
		offset, ok := s.intactFrom(t, pos, 1)
		if ok && (bad.BaseOffset == h.From || offset == h.From+int64(bad.LastOffsetDelta)+1) {
			return pos, offset
		}
	}
	for pos = h.Pos + 1; pos+record.HeaderSize <= x.Size; pos++ {
		head, err := sc.Peek(t, pos, record.HeaderSize)
		if err != nil {
			pos |= segment.BadBlockBytes - 1 // skips an unreadable block
		} else if x.Segment.Fits(segment.BaseOffsetOf(head)) && segment.BaseOffsetOf(head) > h.From {
			if sc.EndsWithin(t, pos, segment.Range{}) {
				break
			}
			// A single valid batch proves little, because it may be part of a record's value or of a misdirected write. So
			// require a long run of valid batches.
			if offset, ok := s.intactFrom(t, pos, segment.ReplayChunk); ok {
				return pos, offset
			}
		}
	}
	return x.Size, x.End
}

// restOf returns the durable offsets of x from the start of a hole on.
func restOf(x *segment.Extent, h *segment.Hole) segment.Range {
	return segment.Range{From: h.From, To: min(x.End, x.Point)}
}

// holeSearch is the state of a search for the end of a hole, which is a damaged range of a segment.
type holeSearch struct {
	*segment.Extent
	sc    *segment.Scanner
	after int64 // the hole's first offset
	// The bad batch's header claims that it ends at the byte position expectedAt. The field "expected" is the
	// lowest offset that a batch at that position may have.
	expectedAt, expected int64
}

// intactFrom reports whether a run of intact batches with offsets above s.after begins at pos, and returns its
// first offset. The run must have the given number of bytes, or reach the end of the extent.
func (s *holeSearch) intactFrom(t *task.T, pos, bytes int64) (offset int64, ok bool) {
	sc := s.sc
	head, err := sc.Peek(t, pos, record.LogOverhead)
	if err != nil || segment.BaseOffsetOf(head) <= s.after {
		return 0, false
	}
	offset = firstOffset(t, sc, pos, head)
	if offset <= s.after {
		return 0, false
	}
	v := s.Verifier(offset)

	// The CRC does not cover the offset. If the hole ended at a batch whose offset is too low, the repair would keep
	// that batch at the wrong offset, and drop the records that belong there.
	overlaps := pos >= s.expectedAt && offset < s.expected
	sc.MoveTo(pos)
	for n := 0; sc.Position() < s.Size; n++ {
		// The CRC does not cover a batch's base offset, so cross-check it with the offset of the next batch.
		at := sc.Position()
		head, err = sc.Peek(t, at, record.LogOverhead)
		stated := int64(-1)
		if err == nil {
			stated = firstOffset(t, sc, at, head)
		}
		secondDisagrees := err == nil && n == 1 && stated != v.Next
		if overlaps && secondDisagrees {
			return 0, false // the first batch fits neither neighbor, so its offset is damaged
		}
		if err == nil && at-pos >= bytes {
			return offset, (stated >= v.Next && s.Segment.Fits(stated)) || v.Next >= s.Point
		}
		if _, err := v.Step(t, sc); err != nil {
			if n > 0 {
				s.expectedAt = at
				s.expected = v.Next
			}
			return 0, false
		}
	}
	return offset, v.Next == s.End || s.End > s.Point
}

// firstOffset returns the first offset of the batch at pos, whose first bytes are in the argument "head". If
// the batch cannot be decoded, it returns the offset field of those bytes.
func firstOffset(t *task.T, sc *segment.Scanner, pos int64, head []byte) int64 {
	stated := segment.BaseOffsetOf(head)
	if first, err := sc.FirstOffsetAt(t, pos); err == nil {
		return first
	}
	return stated
}
