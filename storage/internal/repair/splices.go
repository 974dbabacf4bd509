package repair

// A misdirected write that begins or ends within a header can join the offset of one batch to the records of another,
// and the CRC stays valid. The log may then have those records twice, at different offsets. A producer can repeat a batch
// too, but then different offsets follow the two. A write copies what follows a batch, so the same offset follows both.

import (
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/segment"
)

// findSplices returns the positions of the batches that repeat another batch because of a misdirected write. valid holds
// all batches of the segment that have a valid CRC.
func (r Repairer) findSplices(t *task.T, s *segment.Segment, valid []survivor) (positions []int64) {
	mayBeSplice := func(b survivor) bool { return b.following > 0 && b.following != b.To }
	equals := map[uint32][]survivor{}
	for _, b := range valid {
		if mayBeSplice(b) {
			equals[b.crc] = nil
		}
	}
	for _, b := range valid {
		if list, ok := equals[b.crc]; ok {
			equals[b.crc] = append(list, b)
		}
	}
	elsewhere := map[*segment.Segment]map[uint32][]survivor{} // one write can misplace thousands of batches of one segment
	for _, b := range valid {
		if !mayBeSplice(b) {
			continue
		}
		others := equals[b.crc]
		if home := r.homeOf(b.following); home.Base != s.Base && home.Fits(b.following) {
			if elsewhere[home] == nil {
				elsewhere[home] = r.batchesByCRC(t, home, equals)
			}
			others = slices.Concat(others, elsewhere[home][b.crc])
		}
		if isSplice(b, others) {
			positions = append(positions, b.pos)
		}
	}
	return positions
}

// isSplice reports whether b repeats one of the equal batches. Of two that the same offset follows, the log's own is the one
// that comes last before that offset.
func isSplice(b survivor, equals []survivor) (spliced bool) {
	for _, other := range equals {
		if other.From == b.From {
			continue
		}
		if other.following != b.following { // the producer repeats its batches, so an equal one proves nothing
			return false
		}
		spliced = other.To <= b.following && (b.To > b.following || b.From < other.From)
	}
	return spliced
}

// homeOf returns the segment that an offset belongs to.
func (r Repairer) homeOf(offset int64) *segment.Segment {
	segs := r.folder.Segments()
	return segs[max(segment.Floor(segs, offset), 0)]
}

// batchesByCRC returns the batches of s that state one of the CRCs in wanted. It stops at the first header that it cannot read.
func (r Repairer) batchesByCRC(t *task.T, s *segment.Segment, wanted map[uint32][]survivor) map[uint32][]survivor {
	found := map[uint32][]survivor{}
	// Open the file by its name, because Salvage may have replaced it since the survey.
	f, err := r.folder.Disk().Open(t, layout.SegmentName(r.folder.HeldPath(), s.Base, layout.LogSuffix), disk.Read)
	if err != nil {
		return found
	}
	defer f.Close(t)
	size, _ := f.Size(t)
	sc := segment.NewScanner(f, 0, size, segment.ReplayChunk, nil)
	for b, ok, _ := sc.Next(t); ok; b, ok, _ = sc.Next(t) {
		if _, ok := wanted[b.CRC]; ok {
			found[b.CRC] = append(found[b.CRC], survivorOf(t, &sc, &b, false))
		}
	}
	return found
}
