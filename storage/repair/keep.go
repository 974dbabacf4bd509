package repair

// This file decides which batches of a damaged segment [Repairer.Salvage] keeps. It does no I/O.
//
// A run is a series of valid batches that adjoin in the file and whose offsets ascend. The offsets may have gaps, which
// compaction, restores and earlier repairs leave. A misdirected write can put a run of another log anywhere, and usually
// damages a batch at both of its ends:
//
//	├── from the start ──┤ ✗ ├─ short ─┤ ✗ ├──── above 1 MiB ────┤ ✗ ├── to the end ──┤
//	         kept              given up              kept                   kept
//
// If the offsets of two kept runs overlap, one of them includes misplaced batches, and the doubtful ones go too.

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"

	"seedlog/storage/record"
	"seedlog/storage/segment"
)

const (
	// misdirectedBytes is the most that one misdirected write is assumed to cover. A longer run is the log's own.
	misdirectedBytes = 1 << 20
	// sectorBytes is the smallest unit that a disk writes, so a misdirected write begins and ends at a multiple of it.
	sectorBytes = 512
	// uncheckedBytes is the number of bytes at the start of a batch that its CRC does not cover.
	uncheckedBytes = 21
)

var (
	errMisplaced = errors.New("a batch's offsets do not fit between those of its neighbors")
	errEpoch     = errors.New("a batch's leader epoch is not the one that the log has for its offsets")
	errShortRun  = errors.New("the valid batches between two damaged places may be another log's")
)

// selection holds the pieces of a segment, in the order of the file.
type selection struct {
	*segment.Extent
	pieces []piece
	// anchor is the stored recovery point; see patch.anchor.
	anchor int64
	// stoppedCleanly is set if the node has stopped cleanly, so that no write is torn.
	stoppedCleanly bool
}

// lostPart is a part of a segment that is given up.
type lostPart struct {
	segment.Hole
	// nextEpoch is the leader epoch of the batch after the part. It can be lower than the listed one. What replaces the
	// part must not have a higher epoch, because a start refuses epochs that descend.
	nextEpoch int32
	// reach is the offset after the last valid batch in an open part, which may lie above the recovery point.
	reach int64
}

// lostParts returns the parts of the segment to give up. A part has no offsets if its bytes are only surplus.
func (s selection) lostParts() []lostPart {
	s.doubtImpossible()
	s.doubtFlipped()
	s.doubtLeaps()
	s.doubtShortRuns()
	s.doubtOverlaps()
	return s.between(s.withoutSplices())
}

// touches reports whether piece i begins where the one before it ends. The file's start and end count as pieces.
func (s selection) touches(i int) bool {
	from, to := int64(0), s.Size
	if i > 0 {
		from = s.pieces[i-1].end
	}
	if i < len(s.pieces) {
		to = s.pieces[i].pos
	}
	return from == to
}

// lone reports whether piece i is one batch with no damaged bytes beside it, as after a flipped bit in its offset or epoch.
func (s selection) lone(i int) bool {
	return s.pieces[i].single() && !s.pieces[i].extends && s.touches(i) && s.touches(i+1)
}

// doubtImpossible gives up the pieces with offsets or a leader epoch that the segment cannot have.
func (s selection) doubtImpossible() {
	listedEnd := int64(0)
	for i := range s.pieces {
		p := &s.pieces[i]
		// A replica that began to fetch within a compressed message of magic 0 or 1 has stored the whole message.
		straddlesBase := p.pos == 0 && p.first.Magic < record.MagicV2 && p.first.NextOffset() > s.Segment.Base
		switch {
		case (p.From < s.Segment.Base && !straddlesBase) || p.To > s.End || !s.Segment.Fits(p.To-1):
			p.doubt = errMisplaced
		case !p.unlisted:
			listedEnd = max(listedEnd, p.end)
		}
	}

	// An outdated leader-epoch-checkpoint lacks the last epochs, so consecutive batches overrule it only at the end. Beside
	// damage, they must also be too many for a misdirected write.
	outdated := len(s.Holes) == 0 || s.Size-listedEnd > misdirectedBytes
	epoch := int32(0) // of the last kept piece; a start refuses a lower one after it
	for i := range s.pieces {
		p := &s.pieces[i]
		consecutive := !p.single() || s.agrees(i) || s.agrees(i+1)
		if p.doubt == nil && p.unlisted && (p.pos < listedEnd || !outdated || !consecutive || p.first.LeaderEpoch < epoch) {
			p.doubt = errEpoch
		}
		if p.doubt == nil {
			epoch = p.last.LeaderEpoch
		}
	}
}

// agrees reports whether piece i follows the one before it, with the same unlisted leader epoch.
func (s selection) agrees(i int) bool {
	if i == 0 || i == len(s.pieces) || !s.touches(i) {
		return false
	}
	a, b := &s.pieces[i-1], &s.pieces[i]
	return a.unlisted && b.unlisted && a.last.LeaderEpoch == b.first.LeaderEpoch && a.To <= b.From
}

// doubtFlipped gives up a batch that is out of order with a neighbor, if one flipped bit in its offset explains that.
// Between gaps either of the two may be such a batch, and both then go.
func (s selection) doubtFlipped() {
	for i := 1; i < len(s.pieces); i++ {
		a, b := &s.pieces[i-1], &s.pieces[i]
		if a.doubt != nil || b.doubt != nil || a.To <= b.From || !s.touches(i) {
			continue
		}
		copies := s.lone(i-1) && s.lone(i) && a.From == b.From && a.first.CRC == b.first.CRC
		for _, k := range [...]int{i - 1, i} {
			if copies || s.fitsAfterFlip(k) {
				s.pieces[k].doubt = errMisplaced
			}
		}
	}
}

// fitsAfterFlip reports whether piece i is one batch that would fit between its neighbors if one bit of its offset differed.
func (s selection) fitsAfterFlip(i int) bool {
	room := segment.Range{From: s.Segment.Base, To: durableEnd(s.Extent)}
	if i > 0 {
		room.From = s.pieces[i-1].To
	}
	if i+1 < len(s.pieces) {
		room.To = s.pieces[i+1].From
	}
	p := &s.pieces[i]
	stated := p.From
	if p.first.Magic < record.MagicV2 {
		stated = p.To - 1 // an old compressed message states its last offset
	}
	for bit := 0; bit < 63 && s.lone(i); bit++ {
		if by := (stated ^ 1<<bit) - stated; room.From-p.From <= by && by <= room.To-p.To {
			return true
		}
	}
	return false
}

// doubtLeaps gives up the pieces that a gap or damage separates from the recovery point. A start refuses such a gap, and
// takes what follows such damage for a torn write.
func (s selection) doubtLeaps() {
	for i := range s.pieces {
		p := &s.pieces[i]
		if p.doubt != nil || p.first.NextOffset() <= s.Point {
			continue
		}
		next, attached := s.Segment.Base, s.touches(i)
		if i > 0 {
			next = s.pieces[i-1].To
			attached = attached && s.pieces[i-1].doubt == nil
		}
		refused := slices.ContainsFunc(s.Holes, func(h segment.Hole) bool { return h.Pos == p.pos })
		leaps := next < min(p.From, s.Point) && (refused || (s.End == math.MaxInt64 && p.first.LastOffset() > s.Point))
		if (attached && leaps) || (!attached && p.From > s.Point) {
			p.doubt = errMisplaced
		}
	}
}

// doubtShortRuns gives up the short runs between two damaged places.
func (s selection) doubtShortRuns() {
	for from, to := 0, 0; from < len(s.pieces); from = to {
		to = from + 1
		if s.pieces[from].doubt != nil {
			continue
		}
		for to < len(s.pieces) && s.touches(to) && s.pieces[to].doubt == nil && s.pieces[to-1].To <= s.pieces[to].From {
			to++
		}
		first, last := &s.pieces[from], &s.pieces[to-1]

		// After a crash, the log ends where a torn write begins. A misdirected write near the end looks much the same, so
		// the other damage must be as small as that of a flipped bit.
		oneBatchBefore := first.afterOneBatch || (from > 0 && s.lone(from-1))
		beforeTornWrite := !s.stoppedCleanly && to == len(s.pieces) && s.End > s.Point && last.To >= s.Point && oneBatchBefore
		if first.pos == 0 || last.end == s.Size || beforeTornWrite || last.end-first.pos > misdirectedBytes {
			continue
		}
		for i := from; i < to; i++ {
			s.pieces[i].doubt = errShortRun
		}
	}
}

// doubtOverlaps makes the offsets of the remaining pieces ascend. Where two runs claim the same offsets, it gives up the
// disputed pieces of the one with less evidence, or of both.
func (s selection) doubtOverlaps() {
	var kept []*piece
	for i := range s.pieces {
		if s.pieces[i].doubt == nil {
			kept = append(kept, &s.pieces[i])
		}
	}
	for i := 1; i < len(kept); i++ {
		a, b := kept[i-1], kept[i]
		// Bytes between two batches once held a batch, so there must be an offset between them too.
		skipped := min(b.pos-a.end, 1)
		if a.To+skipped <= b.From {
			continue
		}
		from, to := i-1, i+1
		for from > 0 && kept[from-1].To+skipped > b.From {
			from--
		}
		for to < len(kept) && kept[to].From < a.To+skipped && kept[to].From >= kept[to-1].To {
			to++
		}

		left, right := s.evidence(kept[from:i], to-i), s.evidence(kept[i:to], i-from)
		switch {
		case a.To == b.From && min(left, right) > 0:
			continue // the bytes between them are surplus
		case left > right:
			from = i
		case left < right:
			to = i
		}
		for _, p := range kept[from:to] {
			p.doubt = errMisplaced
		}
		kept = slices.Delete(kept, from, to)
		i = max(from-1, 0)
	}
}

// evidence ranks the signs that disputed pieces are the log's own. It is 0 if there is none.
func (s selection) evidence(disputed []*piece, rivals int) int {
	first, last := disputed[0], disputed[len(disputed)-1]
	switch {
	case last.To >= durableEnd(s.Extent) && last.end == s.Size:
		return 4
	case first.extends || last.end-first.pos > misdirectedBytes:
		return 3
	case last.To >= durableEnd(s.Extent):
		return 2
	// Another log's first block begins at offset 0 too, so this sign outweighs only a rival that one write explains.
	case first.pos == 0 && first.From <= s.Segment.Base && rivals == 1:
		return 1
	}
	return 0
}

// withoutSplices returns the pieces to keep. A write that begins in a batch's header leaves the log's own offset with
// another batch's records, and a valid CRC. So the batch before misplaced ones goes too if a sector begins in its header.
// A write that ends there leaves the other log's offset, so the same holds for a single batch that continues misplaced ones.
func (s selection) withoutSplices() (kept []piece) {
	for i, p := range s.pieces {
		misplacedFollow := i+1 < len(s.pieces) && s.pieces[i+1].doubt != nil && s.touches(i+1) && !s.lone(i+1)
		if misplacedFollow && p.last.Pos%sectorBytes >= sectorBytes-uncheckedBytes {
			p.end = p.last.Pos
			p.To = p.last.BaseOffset
		}
		continuesMisplaced := i > 0 && s.pieces[i-1].doubt != nil && s.touches(i) && !s.lone(i-1) && s.pieces[i-1].To == p.From
		if continuesMisplaced && p.single() && p.To < durableEnd(s.Extent) && p.pos%sectorBytes >= sectorBytes-uncheckedBytes {
			continue
		}
		if p.doubt == nil && p.end > p.pos {
			kept = append(kept, p)
		}
	}
	return kept
}

// between returns the parts of the segment that the kept pieces leave.
func (s selection) between(kept []piece) (parts []lostPart) {
	rest := segment.Hole{Range: segment.Range{From: s.Segment.Base}}
	add := func(end, to int64, nextEpoch int32) {
		part := lostPart{Hole: rest, nextEpoch: nextEpoch}
		part.End = end
		part.To = to
		s.explain(&part)
		parts = append(parts, part)
	}
	// Bad bytes above the recovery point are a torn write, which is left to the next start, unless the stop was clean.
	mayBeTorn := func() bool { return rest.From >= s.Point && !s.stoppedCleanly }

	for _, p := range kept {
		if p.pos > rest.Pos && mayBeTorn() {
			return parts
		}
		// A start refuses an active segment with a gap across the recovery point.
		spansAnchor := s.End == math.MaxInt64 && rest.From < min(s.anchor, p.From) && p.first.LastOffset() > s.anchor
		if p.pos > rest.Pos || spansAnchor {
			add(p.pos, p.From, p.first.LeaderEpoch)
		}
		rest.Pos = p.end
		rest.From = p.To
		rest.Epoch = max(p.last.LeaderEpoch, rest.Epoch)
	}

	// Offsets that are missing at the end of the segment come from compaction or an earlier repair, unless the survey has
	// found damage there.
	rest.Open = s.End > s.Point
	lacksOffsets := rest.From < durableEnd(s.Extent)
	endsInHole := slices.ContainsFunc(s.Holes, func(h segment.Hole) bool { return h.End == s.Size })
	if (rest.Pos < s.Size && !mayBeTorn()) || (lacksOffsets && endsInHole) {
		add(s.Size, max(durableEnd(s.Extent), rest.From), record.NoLeaderEpoch)
	}
	return parts
}

// explain sets a part's cause and reach. The cause is what the survey has found in or just before the part, if anything.
func (s selection) explain(part *lostPart) {
	part.Cause = errMisplaced
	i := sort.Search(len(s.Holes), func(i int) bool { return s.Holes[i].End > part.Pos || s.Holes[i].End == s.Size })
	surveyed := i < len(s.Holes) && s.Holes[i].Pos <= part.End
	if surveyed {
		part.Cause = s.Holes[i].Cause
	}
	short := false
	from := sort.Search(len(s.pieces), func(i int) bool { return s.pieces[i].pos >= part.Pos })
	for k := from; k < len(s.pieces) && s.pieces[k].pos < part.End; k++ {
		p := &s.pieces[k]
		short = short || p.doubt == errShortRun
		if p.doubt == errEpoch && !surveyed {
			part.Cause = errEpoch
		}
		if part.Open && !s.stoppedCleanly && !s.lone(k) && p.To <= s.End && s.Segment.Fits(p.To-1) {
			part.reach = max(part.reach, p.To)
		}
	}
	if short {
		part.Cause = fmt.Errorf("%w; %w", part.Cause, errShortRun)
	}
}
