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

// A hole (segment.Hole) is a damaged range of a segment. It ends only where a long run of intact batches
// begins, so it may itself contain intact batches. That is harmless if the whole hole is refilled from another
// replica. But [Repairer.Salvage] removes the damage without another replica, so it searches each hole for
// those batches in order to keep them.

// survivor is a batch inside a hole that has a valid CRC, and plausible offsets and leader epoch.
type survivor struct {
	segment.Range
	pos, end int64
	epoch    int32
	// weight rates how trustworthy the batch's offsets are: 1, plus 1 for each neighboring batch whose offsets
	// adjoin them.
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
				// The damaged bytes before b held at least the offset rest.From. b claims that same offset, so b's offset must
				// be damaged.
				continue
			}
			part := rest
			part.End = b.pos
			part.To = b.From
			part.Open = false
			parts = append(parts, part)
		}
		rest.Pos = b.end
		rest.From = b.To
		rest.Epoch = max(b.epoch, rest.Epoch)
	}
	// If an intact batch ends exactly where the batch after the hole begins, no damaged bytes remain. An offset
	// gap between the two then comes from compaction or an earlier repair, and is not a hole.
	adjacent := rest.Pos == h.End && h.End < x.Size
	if (rest.From < rest.To && !adjacent) || len(parts) == 0 {
		parts = append(parts, rest)
	}
	return parts, err
}

// survivorSearch searches one hole for survivors.
type survivorSearch struct {
	*segment.Extent
	hole segment.Hole
	sc   segment.Scanner
}

// run returns the survivors in the hole. It skips a damaged batch in one step if the batch's length field
// leads to a batch with the expected next offset. Otherwise it searches byte by byte.
func (s *survivorSearch) run(t *task.T) (found []survivor) {
	end := min(s.hole.End, s.Size)
	for pos, atBatch := s.hole.Pos, true; pos+record.LogOverhead < end; {
		offset, ok := s.offsetAt(t, pos)
		if !ok {
			pos, atBatch = (pos|(segment.BadBlockBytes-1))+1, false // skips an unreadable block
			continue
		}
		if atBatch || (s.hole.From < offset && offset <= s.hole.To) {
			if s.sc.EndsWithin(t, pos, restOf(s.Extent, &s.hole)) {
				break
			}
			run, after := s.intactRun(t, pos, end)
			if after > pos {
				if atBatch || !s.isValue(t, pos, after-pos) {
					found = append(found, run...)
				}
				pos = after
				atBatch = true
				continue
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
	return found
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

// intactRun reads consecutive batches from pos for as long as their CRCs are valid. It returns the batches
// whose offsets and leader epoch are plausible for the hole, and the position at which it stopped reading.
func (s *survivorSearch) intactRun(t *task.T, pos, end int64) (run []survivor, after int64) {
	// These are two estimates of the offset after the previous batch: "stated" comes from that batch's header, and
	// "counted" from adding up the batches of the run.
	stated := int64(-1)
	counted := int64(-1)
	if pos == s.hole.Pos {
		stated = s.hole.From
		counted = s.hole.From
	}
	// unconfirmed holds the previous batch if its offsets are in doubt: there is an offset gap before it, and the
	// current batch's base offset does not fit after it.
	var unconfirmed []survivor
	for pos < end {
		s.sc.MoveTo(pos)
		b, whole, _ := s.sc.Next(t)
		if !whole || b.End() > end || s.sc.Check(t, &b) != nil || s.sc.Widen(t, &b) != nil {
			// The current batch is damaged, so its base offset is no evidence against the previous batch. Keep the
			// previous batch.
			return append(run, unconfirmed...), pos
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
		overlapsPrevious := !continues && v.From < stated
		contradictedByNext := ok && next != v.To
		confirmedByNext := ok && v.To <= next && next <= s.hole.To
		confirmed := stated < 0 || continues || confirmedByNext
		// The CRC does not cover a batch's offset. So if b follows an offset gap, only the next batch can confirm that
		// b's offset is right.
		unconfirmed = nil
		switch {
		case !s.fits(&b), overlapsPrevious && contradictedByNext: // drop b
		case b.Pos > s.hole.Pos && confirmed:
			run = append(run, v)
		case v.From > stated:
			unconfirmed = []survivor{v}
		}
		if counted < 0 {
			counted = v.From
		}
		pos = v.end
		stated = v.To
		counted += v.To - v.From
	}
	return run, pos
}

// fits reports whether a batch's offsets lie within the hole, and its leader epoch is plausible there. The
// batch must start above the hole's first offset, which belongs to the damaged batch that begins the hole.
func (s *survivorSearch) fits(b *segment.Batch) bool {
	h := &s.hole
	listed := s.Epochs.EpochFor(b.LastOffset())
	sameEpoch := b.LeaderEpoch == listed || b.LeaderEpoch == epoch.None || (listed == epoch.None && b.LeaderEpoch >= h.Epoch)
	endsWithHole := b.NextOffset() == h.To && b.End() == h.End
	inOpenHole := h.Open && b.BaseOffset <= h.To
	below := b.NextOffset() < h.To || endsWithHole || inOpenHole
	return sameEpoch && b.BaseOffset > h.From && below
}

// isValue reports whether the n bytes at pos are preceded by their length as a varint. If so, they are
// probably a record's key or value, even if they look like batches.
func (s *survivorSearch) isValue(t *task.T, pos, n int64) bool {
	length := binary.AppendVarint(nil, n)
	before, err := s.sc.Peek(t, max(pos-int64(len(length)), 0), len(length))
	return err == nil && bytes.Equal(before, length)
}

// ascending returns the subsequence of the given batches that has ascending offsets and the largest total
// weight. The batches left out have a damaged offset, or come from a write that the disk put in the wrong
// place.
func ascending(found []survivor) (chosen []survivor) {
	type chain struct{ last, weight int }
	// best holds the heaviest subsequences so far, each as the index of its last batch and its total weight. It
	// ascends by end offset and by weight.
	var best []chain
	previous := make([]int, len(found))
	for i, b := range found {
		endsAbove := func(offset int64) int {
			return sort.Search(len(best), func(k int) bool { return found[best[k].last].To > offset })
		}
		c := chain{-1, 0}
		if k := endsAbove(b.From); k > 0 {
			c = best[k-1]
		}
		previous[i] = c.last
		c = chain{i, c.weight + b.weight}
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
