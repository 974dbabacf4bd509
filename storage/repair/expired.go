package repair

// Replicas remove expired tombstones and markers at different times. A peer's batches may therefore hold a
// value whose tombstone is gone locally, or lack the tombstone of a local value. Each replica is consistent by
// itself, so the repair copies the whole range in which something may have expired from a single peer.

import (
	"encoding/binary"
	"errors"
	"hash"
	"hash/fnv"
	"math"
	"slices"

	"seedlog/clock/task"
	"seedlog/storage/files"
	"seedlog/storage/segment"
)

// adoption is one run of RepairExpired: it replaces the log's records in the offsets [0, below) with those of
// one peer.
type adoption struct {
	Repairer
	below int64
	// Of the segments that begin in the offsets [0, below), `damaged` lists those with a damaged part (a
	// segment.Hole), and `intact` the others.
	damaged, intact []*segment.Segment
}

// RepairExpired replaces all records in the offsets [0, below) with those of a single peer, if that range is
// damaged. Call it before Repair if tombstones or markers in the range may have expired on some replica.
//
// It leaves the damage to Repair, and returns nil, in two cases: the peers have exactly the lost bytes and agree on
// the rest of those segments, or no single peer has the whole range. It returns ErrNoCopy if a peer has the range, but lacks a
// transaction's marker.
func (r Repairer) RepairExpired(t *task.T, below int64, peers []Peer) error {
	a := adoption{Repairer: r, below: below}
	for _, s := range r.folder.Segments() {
		if s.Base < below && len(s.Damage.Holes()) > 0 {
			a.damaged = append(a.damaged, s)
		} else if s.Base < below {
			a.intact = append(a.intact, s)
		}
	}
	needed := false
	for _, s := range a.damaged {
		differs, end := a.mayDiffer(t, s, peers)
		needed = needed || differs
		a.below = max(a.below, end) // once the holes are gone, no later repair would compare the rest of the segment
	}
	if !needed {
		return nil
	}

	// Replicas compact independently, so one can have a value whose tombstone another has removed. A mix of their
	// records could bring a deleted key back, which is why each attempt uses one peer.
	var wait error
	for _, peer := range slices.Concat(peers, peers) { // try twice, because one failed read does not show that the peer lacks the records
		patches, err := a.plan(t, a.despiteLostEpochs(t, peer))
		// A peer that has the whole range only has to catch up. Repair would mix its records with the local ones.
		if errors.Is(err, errUndecided) && len(peer(t, a.below-1).Batches) > 0 {
			wait = err
		}
		if errors.Is(err, ErrNoCopy) {
			continue
		}
		if err == nil {
			err = a.apply(t, patches)
		}
		return err
	}
	return wait
}

// despiteLostEpochs wraps peer so that its batches are not compared with the local leader epochs, up to the end
// of the last missing segment, because the epoch checkpoint may have been removed with it. peer is returned
// unchanged if it disagrees with the epoch of the first local batch after that segment.
func (a adoption) despiteLostEpochs(t *task.T, peer Peer) Peer {
	for _, s := range slices.Backward(a.damaged) {
		holes := s.Damage.Holes()
		if len(holes) == 0 || !holes[0].Missing {
			continue
		}
		if len(a.peersByNextBatch(t, holes[0], []Peer{peer})) == 0 {
			break
		}
		return func(t *task.T, offset int64) PeerData {
			data := peer(t, offset)
			data.sameHistory = offset < holes[0].To
			return data
		}
	}
	return peer
}

// mayDiffer reports whether s has, or a hole of s may have held, records below a.below that differ from the peers'. It also
// returns the offset after the last valid batch that differs, or 0.
func (a adoption) mayDiffer(t *task.T, s *segment.Segment, peers []Peer) (differs bool, end int64) {
	x, _, err := a.stableExtent(t, s)
	if err != nil {
		return true, 0
	}
	part, source, err := a.difference(t, &x, 0, peers)
	if err != nil || (source != nil && part.From < a.below) {
		return true, part.To
	}
	differs = slices.ContainsFunc(x.Holes, func(h segment.Hole) bool {
		if h.From >= a.below {
			return false
		}
		p, err := planPatch(t, &x, h, a.log.Snapshot().LogStart, peers)
		endUnknown := h.Open && !h.Dense
		return err != nil || !p.identical || endUnknown
	})
	return differs, part.To
}

// plan returns a patch for each segment that differs from the peer. It writes nothing.
func (a adoption) plan(t *task.T, peer Peer) (map[*segment.Segment]*patch, error) {
	patches := map[*segment.Segment]*patch{}
	for _, s := range slices.Concat(a.damaged, a.intact) {
		x, _, err := a.stableExtent(t, s)
		if err != nil {
			return nil, err
		}
		own := fnv.New64a()
		theirs := fnv.New64a()
		part, err := a.scan(t, &x, func(b *segment.Batch, _ []byte) { digest(own, b) })
		if err != nil {
			return nil, err
		}
		p := newPatch(&x, part, a.log.Snapshot().LogStart, []Peer{peer})
		p.expired = true
		err = p.copy(t, func(one []byte) error {
			b, err := segment.ParseBatch(one)
			digest(theirs, &b)
			return err
		})
		if err != nil {
			return nil, err
		}
		if len(x.Holes) > 0 || own.Sum64() != theirs.Sum64() {
			p.adopted = true
			p.compacted = true
			patches[s] = p
		}
	}
	return patches, nil
}

// digest adds a batch's offset and CRC to h. It skips empty batches, because compaction leaves those at
// segment boundaries, which differ between replicas.
func digest(h hash.Hash, b *segment.Batch) {
	if b.Count > 0 {
		h.Write(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, uint64(b.BaseOffset)), b.CRC))
	}
}

// scan returns the prefix of a segment that covers all its holes and all its offsets below a.below. It calls
// visit for the intact batches in that prefix.
func (a adoption) scan(t *task.T, x *segment.Extent, visit func(b *segment.Batch, whole []byte)) (part segment.Hole, err error) {
	part.From, part.To = x.Segment.Base, x.Segment.Base
	walk := func(limit, below int64) error {
		if part.End >= limit {
			return nil
		}
		v := x.Verifier(part.To)
		return x.Segment.Walk(t, part.End, limit, files.ChunkBytes, func(sc *segment.Scanner, b *segment.Batch) (bool, error) {
			if err := v.VerifyHeader(t, sc, b); err != nil {
				return false, err
			}
			if b.BaseOffset >= below {
				part.To = b.BaseOffset
				return false, nil
			}
			whole, err := sc.Verified(t, b)
			if err == nil {
				visit(b, whole)
				part.End = b.End()
				part.To = b.NextOffset()
			}
			return err == nil, err
		})
	}
	for _, h := range x.Holes {
		if err := walk(h.Pos, math.MaxInt64); err != nil && !segment.IsDamage(err) {
			return part, err
		}
		part.End = h.End
		part.To = h.To
		part.Open = h.Open
	}
	if !part.Open {
		err = walk(x.Size, a.below)
	}
	if err != nil && !segment.IsDamage(err) {
		return part, err
	}
	if sealed := x.End != math.MaxInt64 && x.End <= x.Point; sealed && (err != nil || part.End >= x.Size) {
		part.End, part.To = max(part.End, x.Size), x.End
	}
	return part, nil
}

// apply writes the patches, first to the intact segments and then to the damaged ones. So some damage remains
// until the end, which keeps consumers from reading through a half-replaced log, and makes the repair run
// again after a crash.
func (a adoption) apply(t *task.T, patches map[*segment.Segment]*patch) error {
	unloaded := a.log.Snapshot().Unloaded
	if unloaded {
		for _, s := range a.damaged {
			defer s.Damage.ForgetHoles() // the files are replaced, so the next search for damage must start afresh
		}
	}
	for _, s := range slices.Concat(a.intact, a.damaged) {
		if p := patches[s]; p != nil {
			if err := a.replace(t, s, p, unloaded); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a adoption) replace(t *task.T, s *segment.Segment, p *patch, unloaded bool) error {
	x, invalidations, err := a.stableExtent(t, s)
	if err != nil {
		return err
	}
	defer func() { p.ownMarkers = nil }()
	_, err = a.scan(t, &x, func(b *segment.Batch, whole []byte) {
		if b.IsControl() && b.Count > 0 {
			p.ownMarkers = append(p.ownMarkers, slices.Clone(whole))
		}
	})
	switch {
	case err != nil:
	case unloaded:
		err = a.whileUnchanged(t, s, invalidations, func() error { return a.patchUnloaded(t, s, []*patch{p}) })
	default:
		// Compaction resumes as soon as the log has no damage, so it may have advanced the cleaner offset during the
		// copy. Lower that offset again, so that the copied records get compacted.
		if err = a.replaceSegment(t, s, []*patch{p}); err == nil {
			err = a.host.Uncompact(t, s.Base)
		}
	}
	if err != nil {
		return err
	}
	for _, h := range x.Holes {
		a.host.Repaired(h.Range, h.End-h.Pos)
	}
	return nil
}

// keepMarkers emits the local transaction markers below the given offset, unless the peer has supplied them.
func (p *patch) keepMarkers(below int64, emit func([]byte) error) error {
	for ; len(p.ownMarkers) > 0 && segment.BaseOffsetOf(p.ownMarkers[0]) < below; p.ownMarkers = p.ownMarkers[1:] {
		if offset := segment.BaseOffsetOf(p.ownMarkers[0]); offset >= p.next {
			if err := emit(p.ownMarkers[0]); err != nil {
				return err
			}
			p.next = offset + 1
		}
	}
	return nil
}
