package repair

// The batches beside a hole only seem intact: a misdirected write may have put another log's there, and only one of its
// ends need have damaged a batch. So a repair compares the whole segment with another replica's, and takes from that
// replica whatever differs.

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"seedlog/clock/task"
	"seedlog/storage/epoch"
	"seedlog/storage/files"
	"seedlog/storage/logview"
	"seedlog/storage/record"
	"seedlog/storage/segment"
)

var errDiffers = errors.New("the batches differ from another replica's")

// difference returns the part of a damaged segment from the first to the last batch that differs from an intact peer's,
// together with the holes in and beside it. It ignores the batches below the offset "from". The peer is nil if no batch
// differs, or if no peer has all committed offsets of the segment.
func (r Repairer) difference(t *task.T, x *segment.Extent, from int64, peers []Peer) (part segment.Hole, source Peer, err error) {
	if len(x.Holes) == 0 || x.Holes[0].Missing {
		return part, nil, nil
	}
	v := r.log.Snapshot()
	from = max(from, v.LogStart)
	var best comparison
	agreed := int64(-1) // the offset below which some peer has the same batches
	for _, peer := range peers {
		c := comparison{Extent: x, peer: peer, from: from}
		intact, err := c.withIntactPeer(t, v.HighWatermark)
		if err == nil && !intact { // one failed read does not show that the peer is damaged
			c = comparison{Extent: x, peer: peer, from: from}
			intact, err = c.withIntactPeer(t, v.HighWatermark)
		}
		switch {
		case err != nil:
			return part, nil, err
		case !intact:
		case c.differing.Cause == nil:
			agreed = max(agreed, c.reached)
		case c.reached > best.reached:
			best = c
		}
		if agreed >= durableEnd(x) {
			break
		}
	}
	// One peer that agrees is enough, because another may have damage that nothing has shown yet.
	if agreed >= best.differing.To {
		return part, nil, nil
	}
	return best.differing, best.peer, nil
}

// comparison compares a segment with one peer.
type comparison struct {
	*segment.Extent
	peer Peer
	from int64  // batches below this offset are not compared
	data []byte // the peer's batches that have not been compared yet

	rest    segment.Hole // begins after the last batch that both have
	differs bool         // a batch in rest differs
	lacks   bool         // the comparison has ended because the peer supplied nothing

	differing segment.Hole // its Cause is nil while no batch differs
	reached   int64        // the offset below which the peer has supplied all batches
}

// withIntactPeer runs the comparison, and reports whether its result counts. The peer may lack the uncommitted end of the
// segment. If it lacks other offsets, it is damaged too, and its batches are no better than ours.
func (c *comparison) withIntactPeer(t *task.T, highWatermark int64) (intact bool, err error) {
	has := func(offset int64) bool { return len(c.peer(t, offset).Batches) > 0 }

	// A repair is retried for as long as no peer has the hole, and must not fetch the whole segment each time.
	if h := c.Holes[0]; h.From >= c.from && !has(h.From) {
		return false, nil
	}
	if err := c.run(t); err != nil {
		return false, err
	}
	end := durableEnd(c.Extent)
	hasHole := c.lacks && c.reached < end && has(end-1)
	return c.reached >= min(end, highWatermark) && !hasHole, nil
}

// run walks the batches between the holes, until the peer has no more or has another history.
func (c *comparison) run(t *task.T) error {
	c.rest.From = c.Segment.Base
	c.reached = c.Segment.Base
	pos := int64(0)
	for _, h := range append(slices.Clone(c.Holes), segment.Hole{Pos: c.Size, End: c.Size}) {
		more := true
		err := c.Segment.Walk(t, pos, h.Pos, files.ChunkBytes, func(sc *segment.Scanner, b *segment.Batch) (bool, error) {
			own, err := sc.Verified(t, b)
			if err == nil {
				err = b.Widen(own)
			}
			more = err == nil && c.compare(t, b, own)
			return more, err
		})
		// Only bytes that were read can show a torn write. After a read error, the rest of the file may hold acknowledged records.
		if errors.Is(err, segment.ErrBadBatch) && c.reached >= c.Point {
			break
		}
		if segment.IsDamage(err) && c.reached < c.Point {
			c.Segment.Damage.Suspect(c.reached) // so that the next survey adds the new hole
			return fmt.Errorf("%w: more damage was found during the repair: %w", logview.ErrInterrupted, err)
		}
		if err != nil || !more {
			return err
		}
		// Empty batches just before a hole may be another log's too, and would then give it a wrong first offset.
		c.differs = c.differs || (h.Pos > c.rest.Pos && h.To > max(h.From, c.from))
		c.reached = max(c.reached, h.To)
		pos = h.End
	}
	c.rest.Open = c.End > c.Point
	c.differs = c.differs || c.peerHasMore(t)
	c.reached = max(c.reached, durableEnd(c.Extent))
	c.closeAt(c.Size, c.reached)
	return nil
}

// peerHasMore reports whether the peer has records between the last local one and the segment's end, and can supply that whole
// part. The write that caused the last hole may have replaced them with batches that have lower offsets. If that hole is too far
// away, compaction has removed them.
func (c *comparison) peerHasMore(t *task.T) bool {
	from := max(c.reached, c.from)
	nearHole := c.Size-c.Holes[len(c.Holes)-1].End <= misdirectedBytes
	if !nearHole || c.rest.Open || from >= c.End || !c.Segment.Fits(c.End-1) {
		return false
	}
	theirs, ok := c.peerBatch(t, from)
	if !ok || theirs.NextOffset() > c.End {
		return false
	}
	tail := c.rest
	tail.End, tail.To = c.Size, c.End
	_, err := planPatch(t, c.Extent, tail, c.from, []Peer{c.peer})
	return err == nil
}

// compare compares the next local batch, and reports whether the comparison can go on.
func (c *comparison) compare(t *task.T, b *segment.Batch, own []byte) bool {
	if b.NextOffset() > c.from {
		if b.Count == 0 { // each replica adds its own empty batches, in compactions and repairs
			return true
		}

		// The peer's batch must be the next after the previous local one. A gap here may hide overwritten batches.
		theirs, ok := c.peerBatch(t, max(c.reached, c.from))
		same := ok && bytes.Equal(own, c.data[:theirs.Bytes])
		sameHistory := theirs.LeaderEpoch == epoch.None || theirs.LeaderEpoch == c.Epochs.EpochFor(theirs.LastOffset())
		switch {
		case same || b.NextOffset() <= c.from: // the fetch may have shown that the batch is deleted
		case ok && sameHistory && b.BaseOffset < c.Point:
			c.differs = true
			c.reached = b.NextOffset()
			return true
		default:
			c.closeAt(b.Pos, b.BaseOffset)
			c.lacks = !ok
			return false
		}
	}

	c.closeAt(b.Pos, b.BaseOffset)
	c.reached = b.NextOffset()
	c.rest = segment.Hole{Range: segment.Range{From: c.reached}, Pos: b.End(), Epoch: max(c.rest.Epoch, b.LeaderEpoch)}
	return true
}

// closeAt ends c.rest, and adds it to c.differing if it has a batch that differs.
func (c *comparison) closeAt(pos, offset int64) {
	if c.differs && c.differing.Cause == nil {
		c.differing = c.rest
		c.differing.Cause = errDiffers
	}
	if c.differs {
		c.differing.End = pos
		c.differing.To = offset
		c.differing.Open = c.rest.Open
	}
	c.differs = false
}

// peerBatch returns the peer's first batch with records that reaches the offset, and leaves it at the start of c.data.
func (c *comparison) peerBatch(t *task.T, offset int64) (b segment.Batch, ok bool) {
	for fetched := false; ; {
		b, one, err := segment.FirstStored(c.data)
		if err == nil && (b.CheckCRC(one) != nil || b.Widen(one) != nil) {
			err = record.ErrCorrupt
		}
		switch {
		case err == nil && b.Count > 0 && b.LastOffset() >= offset:
			return b, true
		case err == nil:
			fetched = fetched && b.LastOffset() < offset
			offset = max(offset, b.NextOffset())
			c.data = c.data[len(one):]
		case fetched:
			return segment.Batch{}, false
		default:
			got := c.peer(t, offset)
			c.data = got.Batches
			c.from = max(c.from, got.LogStart)
			fetched = offset >= c.from || len(got.Batches) > 0
			offset = max(offset, c.from)
		}
	}
}
