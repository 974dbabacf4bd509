package repair

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/epoch"
	"seedlog/storage/internal/segment"
	"seedlog/storage/record"
)

// A hole ends only where a long run of intact batches begins. That costs nothing if a peer fills it.
// Salvage has no peer, so it looks for the intact batches inside each hole.

// survivor is a batch in a hole that has a right CRC, and offsets and an epoch that fit.
type survivor struct {
	segment.Range // its offsets
	pos, end      int64
	epoch         int32
	// weight is 1, and 1 more for each neighbor that confirms its offsets.
	weight int
}

// splitHole returns the parts of a hole that hold no intact batch.
func splitHole(t *task.T, x *segment.Extent, h segment.Hole) (parts []segment.Hole, err error) {
	if h.Missing {
		return []segment.Hole{h}, nil
	}
	var found []survivor
	err = x.Segment.WithLog(t, func(f disk.File) error {
		s := survivorSearch{Extent: x, hole: h, sc: segment.NewScanner(f, 0, x.Size, segment.ReplayChunk, nil)}
		found = s.run(t)
		return nil
	})
	rest := h
	for _, b := range ascending(found) {
		if b.pos > rest.Pos {
			if b.From == rest.From {
				continue // the bytes before it held an offset too
			}
			part := rest
			part.End, part.To, part.Open = b.pos, b.From, false
			parts = append(parts, part)
		}
		rest.Pos, rest.From, rest.Epoch = b.end, b.To, max(b.epoch, rest.Epoch)
	}
	// Offsets between two adjacent intact batches were removed by compaction or by an earlier repair.
	adjacent := rest.Pos == h.End && h.End < x.Size
	if rest.From < rest.To && !adjacent || len(parts) == 0 {
		parts = append(parts, rest)
	}
	return parts, err
}

// survivorSearch reads one hole.
type survivorSearch struct {
	*segment.Extent
	hole segment.Hole
	sc   segment.Scanner
}

// run follows the batches' lengths where their neighbors confirm them, and tries every position elsewhere.
func (s *survivorSearch) run(t *task.T) (found []survivor) {
	end := min(s.hole.End, s.Size)
	for pos, atBatch := s.hole.Pos, true; pos+record.LogOverhead < end; {
		offset, ok := s.offsetAt(t, pos)
		if !ok {
			pos, atBatch = (pos|(segment.BadBlockBytes-1))+1, false // skips an unreadable block
			continue
		}
		if atBatch || s.hole.From < offset && offset <= s.hole.To {
			run, after := s.intactRun(t, pos, end)
			if after > pos {
				if atBatch || !s.isValue(t, pos, after-pos) {
					found = append(found, run...)
				}
				pos, atBatch = after, true
				continue
			}
		}
		if atBatch {
			s.sc.MoveTo(pos)
			if b, whole, _ := s.sc.Next(t); whole {
				if next, ok := s.offsetAt(t, b.End()); ok && next == b.NextOffset() {
					pos = b.End() // whatever looks like a batch in it is a record's content
					continue
				}
			}
		}
		pos, atBatch = pos+1, false
	}
	return found
}

// offsetAt reads the base offset of a batch at the position. The end of the hole has its end offset.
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

// intactRun reads consecutive batches with right CRCs. It returns those that fit the hole, and the
// position after the last one.
func (s *survivorSearch) intactRun(t *task.T, pos, end int64) (run []survivor, after int64) {
	// The offset after the previous batch: as its header has it, and as counted from the first batch.
	stated, counted := int64(-1), int64(-1)
	if pos == s.hole.Pos {
		stated, counted = s.hole.From, s.hole.From
	}
	var unconfirmed []survivor // the previous batch, if only this one's offset speaks against it
	for pos < end {
		s.sc.MoveTo(pos)
		b, whole, _ := s.sc.Next(t)
		if !whole || b.End() > end || s.sc.Check(t, &b) != nil || s.sc.Widen(t, &b) != nil {
			return append(run, unconfirmed...), pos // a damaged batch is no evidence
		}
		v := survivor{segment.Range{From: b.BaseOffset, To: b.NextOffset()}, b.Pos, b.End(), b.LeaderEpoch, 1}
		next, ok := s.offsetAt(t, v.end)
		if ok && b.Magic < record.MagicV2 && v.end < end {
			if first, err := s.sc.FirstOffsetAt(t, v.end); err == nil {
				next = first
			}
		}
		continues := v.From == stated || v.From == counted
		if continues {
			v.weight++
		}
		if ok && next == v.To {
			v.weight++
		}
		// No CRC covers the offset. After a gap, only the next batch shows that it is right.
		switch unconfirmed = nil; {
		case !s.fits(&b), !continues && v.From < stated && ok && next != v.To: // it overlaps its predecessor
		case b.Pos > s.hole.Pos && (stated < 0 || continues || ok && v.To <= next && next <= s.hole.To):
			run = append(run, v)
		case v.From > stated:
			unconfirmed = []survivor{v}
		}
		if counted < 0 {
			counted = v.From
		}
		pos, stated, counted = v.end, v.To, counted+v.To-v.From
	}
	return run, pos
}

// fits reports whether a batch's offsets and leader epoch belong into the hole, above its first offset.
func (s *survivorSearch) fits(b *segment.Batch) bool {
	h, listed := &s.hole, s.Epochs.EpochFor(b.LastOffset())
	sameEpoch := b.LeaderEpoch == listed || b.LeaderEpoch == epoch.None || listed == epoch.None && b.LeaderEpoch >= h.Epoch
	below := b.NextOffset() < h.To || b.NextOffset() == h.To && b.End() == h.End || h.Open && b.BaseOffset <= h.To
	return sameEpoch && b.BaseOffset > h.From && below
}

// isValue reports whether n bytes are a record's key or value: their length stands before them.
func (s *survivorSearch) isValue(t *task.T, pos, n int64) bool {
	length := binary.AppendVarint(nil, n)
	before, err := s.sc.Peek(t, max(pos-int64(len(length)), 0), len(length))
	return err == nil && bytes.Equal(before, length)
}

// ascending returns the survivors with ascending offsets that have the largest weight together. The
// others have a damaged offset, or a misdirected write has put them there.
func ascending(found []survivor) (chosen []survivor) {
	type chain struct{ last, weight int }
	var best []chain // ascending by end offset and by weight
	previous := make([]int, len(found))
	for i, b := range found {
		endsAbove := func(offset int64) int {
			return sort.Search(len(best), func(k int) bool { return found[best[k].last].To > offset })
		}
		c := chain{-1, 0}
		if k := endsAbove(b.From); k > 0 {
			c = best[k-1]
		}
		previous[i], c = c.last, chain{i, c.weight + b.weight}
		from := endsAbove(b.To)
		if from > 0 && best[from-1].weight >= c.weight {
			continue
		}
		to := from
		for to < len(best) && best[to].weight <= c.weight {
			to++
		}
		best = slices.Replace(best, from, to, c)
	}
	if len(best) == 0 {
		return nil
	}
	for i := best[len(best)-1].last; i >= 0; i = previous[i] {
		chosen = append(chosen, found[i])
	}
	slices.Reverse(chosen)
	return chosen
}
