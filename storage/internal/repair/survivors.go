package repair

// A hole (segment.Hole) is a damaged range of a segment. It may include intact batches, because it begins at the first
// batch that is in doubt, and ends only where a long run of intact ones begins. That is harmless if the whole hole is
// refilled from another replica. But [Repairer.Salvage] has no other replica, so it searches each hole for batches to
// keep. This file finds them, and lineage.go chooses among them.

import (
	"bytes"
	"encoding/binary"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/epoch"
	"seedlog/storage/internal/segment"
	"seedlog/storage/record"
)

// survivor is a batch that has a valid CRC, and offsets and a leader epoch that are plausible for its segment. Its offsets
// may still be damaged, or a misdirected write may have put it there.
type survivor struct {
	segment.Range
	pos, end int64
	epoch    int32
	crc      uint32
	// following is the offset that the bytes after the batch state, or -1 if there are none.
	following int64
	// inHole is set if the survey has not accepted the batch.
	inHole bool
}

func survivorOf(t *task.T, sc *segment.Scanner, b *segment.Batch, inHole bool) survivor {
	following := int64(-1)
	if head, err := sc.Peek(t, b.End(), 8); err == nil {
		following = segment.BaseOffsetOf(head)
	}
	return survivor{segment.Range{From: b.BaseOffset, To: b.NextOffset()}, b.Pos, b.End(), b.LeaderEpoch, b.CRC, following, inHole}
}

// durableEnd returns the offset below which a segment's batches must be intact.
func durableEnd(x *segment.Extent) int64 { return min(x.End, x.Point) }

// findSurvivors returns the survivors of a whole segment in the order of the file. Those outside the holes matter too,
// because the survey may have accepted a misplaced batch, and then refused the intact ones after it. It also returns the
// batches that have a valid CRC, but are not plausible.
func findSurvivors(t *task.T, x *segment.Extent) (found, implausible []survivor, err error) {
	err = x.Segment.WithLog(t, func(f disk.File) error {
		s := survivorSearch{Extent: x, sc: segment.NewScanner(f, 0, x.Size, segment.ReplayChunk, nil)}
		err := s.run(t)
		found = s.found
		implausible = s.implausible
		return err
	})
	return found, implausible, err
}

// survivorSearch searches one segment for survivors.
type survivorSearch struct {
	*segment.Extent
	sc          segment.Scanner
	hole        segment.Hole // the hole that is being searched
	found       []survivor
	implausible []survivor
}

func (s *survivorSearch) run(t *task.T) error {
	holes := s.Holes
	v := s.Verifier(s.Segment.Base)
	// verifies reports whether an intact batch begins at pos, and may follow the previous one.
	verifies := func(pos int64) bool {
		trial := v
		s.sc.MoveTo(pos)
		_, err := trial.Step(t, &s.sc)
		return err == nil
	}
	lastEpoch := int32(0)
	for pos := int64(0); pos < s.Size; {
		switch {
		case len(holes) > 0 && holes[0].Pos <= pos:
			s.hole = holes[0]
			holes = holes[1:]
		case v.Next >= s.Point && !verifies(pos):
			// The survey ends at the recovery point. These bytes are usually a torn write, but if a misplaced batch has claimed
			// that offset, they include durable batches.
			s.hole = segment.Hole{Range: segment.Range{From: v.Next, To: v.Next}, Pos: pos, End: s.Size, Epoch: lastEpoch}
		default:
			s.sc.MoveTo(pos)
			b, _, err := s.sc.Next(t)
			if err == nil {
				err = s.sc.Widen(t, &b)
			}
			if err != nil {
				return err
			}
			s.found = append(s.found, survivorOf(t, &s.sc, &b, false))
			pos = b.End()
			v.Accept(&b)
			lastEpoch = max(lastEpoch, b.LeaderEpoch)
			continue
		}
		s.searchHole(t)
		pos = s.hole.End
		v = s.Verifier(s.hole.To)
	}
	return nil
}

// searchHole adds the survivors in s.hole. It skips a damaged batch in one step if the batch's length field
// leads to a batch with the expected next offset. Otherwise it searches byte by byte.
func (s *survivorSearch) searchHole(t *task.T) {
	end := min(s.hole.End, s.Size)
	var damaged damagedBatches
	for pos, atBatch := s.hole.Pos, true; pos+record.LogOverhead < end; {
		offset, ok := s.offsetAt(t, pos)
		if !ok {
			pos, atBatch = (pos|(segment.BadBlockBytes-1))+1, false // skips an unreadable block
			continue
		}
		if atBatch || s.mayBeginBatch(t, pos, offset) {
			if s.sc.EndsWithin(t, pos, restOf(s.Extent, &s.hole)) {
				break
			}
			before := len(s.found)
			if after := s.addRun(t, pos, end); after > pos {
				// A damaged length can lead to a value too. The rest of its record then follows the run.
				framed := atBatch && (pos == s.hole.Pos || after == end)
				followed := s.isFollowed(t, after, offset) || (damaged.otherMisdirected && s.isErased(t, after, damaged.otherEnd))
				if damaged.enclose(offset, after, followed) || (!framed && s.isValue(t, pos, after-pos)) {
					s.found = s.found[:before]
				}
				pos = after
				atBatch = true
				continue
			}
			if b, ok := s.sc.Framed(t, pos); ok && s.hole.From <= b.BaseOffset && b.BaseOffset < s.hole.To {
				// The batch that belongs at the hole's start has the hole's first offset, unless compaction has left a gap there.
				misdirected := pos == s.hole.Pos && b.BaseOffset > s.hole.From
				damaged.add(&b, s.isFollowed(t, b.End(), b.BaseOffset), misdirected)
			}
		}
		if atBatch {
			s.sc.MoveTo(pos)
			if b, whole, _ := s.sc.Next(t); whole {
				if next, ok := s.offsetAt(t, b.End()); ok && next == b.NextOffset() {
					pos = b.End() // skip all of b, because anything inside it that resembles a batch is only record data
					continue
				}
			}
		}
		pos++
		atBatch = false
	}
}

// mayBeginBatch reports whether the bytes at pos, which state an offset, are worth parsing as a batch. The length is tested
// too, because each position in a range of zeros states the offset 0.
func (s *survivorSearch) mayBeginBatch(t *task.T, pos, offset int64) bool {
	if offset < s.Segment.Base || offset > durableEnd(s.Extent) {
		return false
	}
	head, err := s.sc.Peek(t, pos, record.LogOverhead)
	return err == nil && binary.BigEndian.Uint32(head[8:]) != 0
}

// isFollowed reports whether the bytes at pos state an offset that can follow the given one in the hole.
func (s *survivorSearch) isFollowed(t *task.T, pos, offset int64) bool {
	next, ok := s.offsetAt(t, pos)
	return ok && offset < next && next <= s.hole.To
}

// isErased reports whether an offset at pos, before the position end, is zeroed or unreadable. A batch may have begun there.
func (s *survivorSearch) isErased(t *task.T, pos, end int64) bool {
	next, ok := s.offsetAt(t, pos)
	return pos+8 < end && (!ok || next == 0)
}

// damagedBatches remembers how far the damaged batches reach whose length is intact. A record's value may contain batches,
// and those must not be taken for the log's own.
//
// The search cannot simply skip such a batch. It may be only the start of a long batch, which a misdirected write has put
// over earlier ones. The intact batches behind that start then lie within its stated length.
type damagedBatches struct {
	// inPlaceEnd is the end of the batches that a later batch follows directly. They are where they were written.
	inPlaceEnd int64
	// otherEnd and otherOffset are the end and the base offset of the other batch that reaches furthest.
	otherEnd, otherOffset int64
	// otherMisdirected is set if that batch seems to be in the wrong place.
	otherMisdirected bool
}

func (d *damagedBatches) add(b *segment.Batch, inPlace, misdirected bool) {
	switch {
	case inPlace:
		d.inPlaceEnd = max(d.inPlaceEnd, b.End())
	case b.End() > d.otherEnd:
		d.otherEnd = b.End()
		d.otherOffset = b.BaseOffset
		d.otherMisdirected = misdirected
	}
}

// enclose reports whether a run of valid batches, with the given first offset and end position, is record data.
//
// Intact batches behind a misdirected start usually run to its stated end or beyond. If further damage stops them earlier,
// they have offsets below that of the start. But so may the batches in a value, and it is worse to invent a record than to
// report one as lost. Such a run is therefore kept only if followed is set, because the next bytes state a later
// offset. The caller also counts zeros or unreadable bytes, but only if the start seems misdirected, since a value may be padded.
func (d *damagedBatches) enclose(offset, end int64, followed bool) bool {
	behindStart := offset < d.otherOffset && followed
	return end < d.inPlaceEnd || (end < d.otherEnd && !behindStart)
}

// offsetAt reads the base offset of the batch at pos. At the end of the hole it returns the hole's end offset.
func (s *survivorSearch) offsetAt(t *task.T, pos int64) (int64, bool) {
	if pos == s.hole.End {
		return s.hole.To, true
	}
	head, err := s.sc.Peek(t, pos, 8)
	if err != nil {
		return 0, false
	}
	return segment.BaseOffsetOf(head), true
}

// addRun reads consecutive batches from pos for as long as their CRCs are valid, and adds those that are plausible. It
// returns the position at which it stopped reading.
func (s *survivorSearch) addRun(t *task.T, pos, end int64) int64 {
	for overlap := int64(0); pos < end; {
		b, ok := s.validAt(t, pos, end)
		for back := int64(1); !ok && back <= overlap; back++ {
			b, ok = s.validAt(t, pos-back, end)
		}
		if !ok {
			break
		}
		// A batch usually ends with a zero, and an offset begins with several. So a misdirected batch can end within the
		// offset of the next one, and leave that intact.
		overlap = 8
		if s.hasPlausibleOffsets(&b) && s.hasPlausibleEpoch(&b) {
			s.found = append(s.found, survivorOf(t, &s.sc, &b, true))
			overlap = 0 // survivors must not share bytes
		} else {
			s.implausible = append(s.implausible, survivorOf(t, &s.sc, &b, true))
		}
		pos = b.End()
	}
	return pos
}

// validAt returns the batch at pos, if its CRC is valid and it does not reach beyond end.
func (s *survivorSearch) validAt(t *task.T, pos, end int64) (segment.Batch, bool) {
	s.sc.MoveTo(pos)
	b, whole, _ := s.sc.Next(t)
	ok := whole && b.End() <= end && s.sc.Check(t, &b) == nil && s.sc.Widen(t, &b) == nil
	return b, ok
}

// hasPlausibleOffsets reports whether the segment can have a batch with the offsets of b.
func (s *survivorSearch) hasPlausibleOffsets(b *segment.Batch) bool {
	if b.BaseOffset < s.Segment.Base || !s.Segment.Fits(b.LastOffset()) || b.LastOffset() >= s.End {
		return false
	}
	if b.NextOffset() <= s.Point {
		return true
	}

	// Nothing is compacted above the recovery point, so a batch there must continue the one before it. If that one is
	// damaged, b must begin at the recovery point or below.
	if n := len(s.found); n > 0 && s.found[n-1].end == b.Pos && s.found[n-1].To == b.BaseOffset {
		return true
	}
	return b.Pos > s.hole.Pos && b.BaseOffset <= s.Point
}

func (s *survivorSearch) hasPlausibleEpoch(b *segment.Batch) bool {
	listed := s.Epochs.EpochFor(b.LastOffset())
	return b.LeaderEpoch == listed || b.LeaderEpoch == epoch.None || (listed == epoch.None && b.LeaderEpoch >= s.hole.Epoch)
}

// isValue reports whether the n bytes at pos are preceded by their length as a varint. If so, they are
// probably a record's key or value, even if they look like batches.
func (s *survivorSearch) isValue(t *task.T, pos, n int64) bool {
	length := binary.AppendVarint(nil, n)
	before, err := s.sc.Peek(t, max(pos-int64(len(length)), 0), len(length))
	return err == nil && bytes.Equal(before, length)
}
