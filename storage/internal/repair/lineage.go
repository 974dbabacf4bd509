package repair

// This file chooses the survivors that are the log's own. A valid CRC does not show that: it does not cover a batch's
// offset, and a misdirected write can put a valid batch anywhere. The offsets of the log's own batches ascend, so the
// choice is the ascending sequence that has the most evidence. The code does no I/O.

import (
	"errors"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"sort"

	"seedlog/storage/epoch"
	"seedlog/storage/internal/segment"
)

// One write damages one stretch of a file. The intact batches then form a run from the file's start and a run to its end,
// and what the write has put between them is attached to one of those at most. A batch's weight is multiplied by one
// of these factors if it is in such a run. Each factor is about the number of batches in a sector times the one before, so
// that a run outweighs what a sector can hold, but a single batch does not outweigh much of the segment.
const (
	// inRun is for a run with any offsets. A compacted log has gaps, and a run may include a damaged offset.
	inRun = 64
	// inFirstRun and inLastRun are for runs without gaps, from the segment's first offset and to its last. The last
	// run counts more, because a misplaced batch is less likely to end where an intact one ended than to begin there.
	inFirstRun = 64 * inRun
	inLastRun  = 2 * inFirstRun
)

var (
	errMisplaced  = errors.New("a batch's offsets do not fit between those of its neighbors")
	errRenumbered = errors.New("two batches were out of order, and these are the likeliest offsets that keep both")
)

// lineage holds the survivors of a segment, in the order of the file.
type lineage struct {
	*segment.Extent
	found []survivor
	// anchor is the stored recovery point; see patch.anchor.
	anchor int64
	// stoppedCleanly is set if the node has stopped cleanly, so that no write is torn.
	stoppedCleanly bool
}

// touches reports whether survivor i exists, and begins where the one before it ends in the file.
func (l lineage) touches(i int) bool {
	return 0 < i && i < len(l.found) && l.found[i-1].end == l.found[i].pos
}

// ascends is like touches, but also requires higher offsets. continues requires the very next offset.
func (l lineage) ascends(i int) bool   { return l.touches(i) && l.found[i-1].To <= l.found[i].From }
func (l lineage) continues(i int) bool { return l.touches(i) && l.found[i-1].To == l.found[i].From }

// weights rates the evidence for each survivor: the neighbors that its offsets adjoin, and the run that it is in.
func (l lineage) weights() []int64 {
	n := len(l.found)
	w := slices.Repeat([]int64{1}, n)
	raise := func(i, step int, factor int64, linked func(int) bool) {
		for w[i] = max(w[i], factor); linked(i + max(step, 0)); w[i] = max(w[i], factor) {
			i += step
		}
	}
	if first := l.found[0]; first.pos == 0 {
		raise(0, 1, inRun, l.touches)
		if first.From <= l.Segment.Base {
			raise(0, 1, inFirstRun, l.continues)
		}
	}
	// A write that a crash has torn may follow the last run, if that reaches the recovery point.
	if last := l.found[n-1]; last.end == l.Size || last.To >= l.Point {
		raise(n-1, -1, inRun, l.touches)
		if last.end == l.Size && last.To >= durableEnd(l.Extent) {
			raise(n-1, -1, inLastRun, l.continues)
		}
	}
	for i := range w {
		factor := w[i]
		if l.continues(i) {
			w[i] += factor
		}
		if l.continues(i + 1) {
			w[i] += factor
		}
	}
	l.equalizeTwins(w)
	return w
}

// equalizeTwins gives a batch and its misdirected copy nearly the same weight. Either will do, so the one that fits more of
// the others must be chosen, and their own evidence may only break a tie.
func (l lineage) equalizeTwins(w []int64) {
	type identity struct {
		from int64
		crc  uint32
	}
	most := map[identity]int64{}
	for _, b := range l.found {
		if b.inHole { // the survey accepts at most one of the two
			most[identity{b.From, b.crc}] = 0
		}
	}
	for i, b := range l.found {
		if old, ok := most[identity{b.From, b.crc}]; ok {
			most[identity{b.From, b.crc}] = max(old, w[i])
		}
	}
	for i, b := range l.found {
		w[i] = max(w[i], most[identity{b.From, b.crc}]-1)
	}
}

// choose returns the indexes of the ascending survivors that have the largest total weight. Bytes between two of them
// once held a batch, so there must be an offset between them too. Two runs may adjoin regardless, because either may be
// the intact one.
func (l lineage) choose() (chosen []int) {
	if len(l.found) == 0 {
		return nil
	}
	weights := l.weights()
	// total[i] becomes the weight of the heaviest sequence that ends with survivor i, and previous[i] the one before i in it.
	total := slices.Clone(weights)
	previous := make([]int, len(l.found))
	// best holds the last survivors of the heaviest sequences so far. It ascends by end offset and by weight.
	var best []int
	endingBefore := func(offset int64) int {
		return sort.Search(len(best), func(k int) bool { return l.found[best[k]].To >= offset })
	}
	for i, b := range l.found {
		if b.pos > 0 && b.From <= l.Segment.Base {
			total[i] = 0
			continue
		}
		before := int64(0)
		previous[i] = -1
		if k := endingBefore(b.From); k > 0 {
			previous[i] = best[k-1]
			before = total[best[k-1]]
		}
		if k := endingBefore(b.From + 1); k > 0 && min(weights[i], weights[best[k-1]]) >= inRun-1 {
			previous[i] = best[k-1]
			before = total[best[k-1]]
		}
		if l.ascends(i) && total[i-1] > 0 && total[i-1] >= before {
			previous[i] = i - 1
			before = total[i-1]
		}
		total[i] += before

		from := endingBefore(b.To)
		if k := endingBefore(b.To + 1); k > 0 && total[best[k-1]] >= total[i] {
			continue
		}
		to := from
		for to < len(best) && total[best[to]] <= total[i] {
			to++
		}
		best = slices.Replace(best, from, to, i)
	}
	if len(best) == 0 {
		return nil
	}
	for i := best[len(best)-1]; i >= 0; i = previous[i] {
		chosen = append(chosen, i)
	}
	slices.Reverse(chosen)
	return chosen
}

// withoutStrayEpochs removes the chosen survivors whose leader epoch is not the listed one, unless a chosen neighbor has the
// same. The survey accepts such batches only in pairs, and the choice may have left just one of a pair.
func (l lineage) withoutStrayEpochs(chosen []int) (kept []int) {
	stray := func(i int) bool {
		listed := l.Epochs.EpochFor(l.found[i].To - 1)
		return listed != epoch.None && l.found[i].epoch != epoch.None && l.found[i].epoch != listed
	}
	pairs := func(k int) bool {
		adjacent := 0 < k && k < len(chosen) && chosen[k] == chosen[k-1]+1 && l.touches(chosen[k])
		return adjacent && stray(chosen[k-1]) && stray(chosen[k]) && l.found[chosen[k-1]].epoch == l.found[chosen[k]].epoch
	}
	for k, i := range chosen {
		if !stray(i) || pairs(k) || pairs(k+1) {
			kept = append(kept, i)
		}
	}
	return kept
}

// damagedParts returns the parts of the segment that hold none of the log's own batches. A part has no offsets if its
// bytes are only surplus, and no bytes if a misplaced batch has taken its place.
func (l lineage) damagedParts() (parts []segment.Hole) {
	chosen := l.withoutStrayEpochs(l.choose())
	moved := l.orderRivals(chosen)
	rest := segment.Hole{Range: segment.Range{From: l.Segment.Base}}
	partUpTo := func(end, to int64) segment.Hole {
		part := rest
		part.End = end
		part.To = to
		part.Cause = l.causeOf(part)
		if offsets, ok := moved[part.Pos]; ok && end > part.Pos {
			part.Range = offsets
			part.Cause = fmt.Errorf("%w; %w", part.Cause, errRenumbered)
		}
		return part
	}
	// gap holds the last gap in the offsets since the previous part, if there is one. It usually comes from compaction.
	// But if surplus bytes follow, a copy may have been chosen that lies over the batches with those offsets.
	var gap []segment.Hole
	add := func(part segment.Hole) {
		if part.From == part.To {
			parts = append(parts, gap...)
		}
		parts = append(parts, part)
		gap = nil
	}
	for _, i := range chosen {
		b := l.found[i]
		// A start refuses an active segment with a gap across the recovery point.
		spansAnchor := l.End == math.MaxInt64 && rest.From < min(l.anchor, b.From) && b.To-1 > l.anchor
		if b.pos > rest.Pos || spansAnchor {
			add(partUpTo(b.pos, b.From))
		} else if b.From > rest.From {
			gap = append(gap[:0], partUpTo(b.pos, b.From))
		}
		rest.Pos = b.end
		rest.From = b.To
		rest.Epoch = max(b.epoch, rest.Epoch)
	}

	// Offsets that are missing at the end of the segment come from compaction or an earlier repair, unless the survey has
	// found damage there. Bad bytes above the recovery point are a torn write, which is left to the next start, unless the
	// stop was clean.
	rest.Open = l.End > l.Point
	lacksOffsets := rest.From < durableEnd(l.Extent)
	endsInHole := slices.ContainsFunc(l.Holes, func(h segment.Hole) bool { return h.End == l.Size })
	mayBeTorn := rest.From >= l.Point && !l.stoppedCleanly
	if (rest.Pos < l.Size && !mayBeTorn) || (lacksOffsets && endsInHole) {
		add(partUpTo(l.Size, max(durableEnd(l.Extent), rest.From)))
	}
	return parts
}

// causeOf returns what the survey has found in or just before a part.
func (l lineage) causeOf(part segment.Hole) error {
	i := sort.Search(len(l.Holes), func(i int) bool { return l.Holes[i].End > part.Pos || l.Holes[i].End == l.Size })
	if i < len(l.Holes) && l.Holes[i].Pos <= part.End {
		return l.Holes[i].Cause
	}
	return errMisplaced
}

// orderRivals deals with two neighbors that are out of order, although each would fit without the other. In a compacted
// log either may be the intact one, so neither may be given up. orderRivals leaves the likelier one in chosen, and returns
// new offsets for the other, by its position in the file.
func (l lineage) orderRivals(chosen []int) (moved map[int64]segment.Range) {
	moved = map[int64]segment.Range{}
	hasGaps := false
	for k := 1; k < len(chosen); k++ {
		hasGaps = hasGaps || (chosen[k] == chosen[k-1]+1 && l.touches(chosen[k]) && !l.continues(chosen[k]))
	}
	for k, i := range chosen {
		// The pair must be all that lies between the survivors that are chosen before and after it.
		room := survivor{Range: segment.Range{From: l.Segment.Base, To: durableEnd(l.Extent)}, end: l.Size}
		if k > 0 {
			room.From = l.found[chosen[k-1]].To
			room.pos = l.found[chosen[k-1]].end
		}
		if k+1 < len(chosen) {
			room.To = l.found[chosen[k+1]].From
			room.end = l.found[chosen[k+1]].pos
		}
		second := i
		if l.found[i].pos == room.pos {
			second++
		}
		if !l.touches(second) || l.ascends(second) {
			continue
		}
		a, b := l.found[second-1], l.found[second]
		_, alreadyMoved := moved[a.pos]
		fill := a.pos == room.pos && b.end == room.end
		bothFit := min(a.From, b.From) >= room.From && max(a.To, b.To) <= room.To
		areCopies := a.From == b.From && a.crc == b.crc
		if alreadyMoved || !fill || !bothFit || areCopies {
			continue
		}
		forA, ratingA := renumber(a.Range, segment.Range{From: room.From, To: b.From}, hasGaps)
		forB, ratingB := renumber(b.Range, segment.Range{From: a.To, To: room.To}, hasGaps)
		// If nothing tells them apart, the shorter move does less harm.
		shorterForA := a.From-forA.From < forB.From-b.From
		if ratingA > ratingB || (ratingA == ratingB && ratingA > 0 && shorterForA) {
			chosen[k] = second
			moved[a.pos] = forA
		} else if ratingB > 0 {
			chosen[k] = second - 1
			moved[b.pos] = forB
		}
	}
	return moved
}

// renumber returns the likeliest offsets in room for a batch whose stated ones are damaged, and rates how well they explain
// that damage. The rating is 0 if the batch does not fit. hasGaps says that compaction has left gaps elsewhere in the
// segment, so that filling the room exactly means less than differing in one bit.
func renumber(stated, room segment.Range, hasGaps bool) (offsets segment.Range, rating int) {
	n := stated.To - stated.From
	if room.To-room.From < n {
		return offsets, 0
	}
	rating = 1
	if room.To-room.From == n && hasGaps {
		rating++
	} else if room.To-room.From == n {
		rating += 3
	}
	for bit := range bits.Len64(uint64(max(stated.From, room.To))) {
		if from := stated.From ^ (1 << bit); room.From <= from && from+n <= room.To {
			return segment.Range{From: from, To: from + n}, rating + 2
		}
	}
	return segment.Range{From: room.From, To: room.From + n}, rating
}
