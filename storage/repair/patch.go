package repair

import (
	"fmt"
	"math"
	"slices"

	"seedlog/clock/task"
	"seedlog/storage/epoch"
	"seedlog/storage/index"
	"seedlog/storage/record"
	"seedlog/storage/segment"
)

// Peer fetches batches from another replica, starting at offset. The result is empty if the fetch fails. It is
// valid only until the next call of any Peer.
type Peer func(t *task.T, offset int64) PeerData

// PeerData is the result of a fetch from a Peer: verified batches, the aborted transactions among them, and
// the leader's log start offset.
type PeerData struct {
	Batches  []byte
	Aborted  []AbortedTxn
	LogStart int64
	// Lags is set if the replica may lack committed records. Aborted then misses the transactions whose markers it lacks.
	Lags bool
	// sameHistory is set if the peer's log is already known to agree with this one. Its batches are then accepted
	// without comparing their epochs with the local leader epoch cache.
	sameHistory bool
}

// AbortedTxn identifies an aborted transaction: the producer's records from FirstOffset up to its next abort
// marker.
type AbortedTxn struct{ ProducerID, FirstOffset int64 }

// patch generates the batches that replace a hole (a damaged part of a segment). It streams them from the
// peers instead of keeping them in memory, so a hole may be of any size.
//
// Two replicas that have the same leader epoch at an offset have the same history up to there. So a peer's
// batch is accepted if the local epoch cache has the same epoch for its offsets, whether the peer is the
// leader or a follower.
type patch struct {
	segment.Hole
	epochs epoch.Cache
	peers  []Peer
	// fits reports whether the segment can hold an offset. A hole reaches further if a wide gap follows the segment.
	fits func(offset int64) bool
	// segmentEnd is the offset at which the segment ends, or math.MaxInt64 if that is unknown.
	segmentEnd int64
	// deletedBelow is the offset below which records are deleted, and need not be restored.
	deletedBelow int64
	// compacted is set if the peers' batches take more bytes than the hole. That suggests that this replica had
	// already compacted the damaged range.
	compacted bool
	// expired is set by RepairExpired, whose range has been compacted on some replica.
	expired bool
	// markers is the segment's index of aborted transactions. The repaired segment must have an abort marker for
	// each entry, or consumers would never see that transaction end.
	markers []index.Txn
	// anchor is the recovery point, if damage has kept the log from loading. The patch must not leave an offset
	// gap across the recovery point, because recovery would take such a gap for damage.
	anchor int64
	// maxEpoch limits the leader epoch of the batches that the patch makes up; see lostPart.nextEpoch.
	maxEpoch int32
	// adopted is set if the patch also replaces valid batches. In RepairExpired, ownMarkers are the transaction
	// markers among those batches, in order. The patch keeps these markers, because a producer snapshot may list
	// their transactions as open, and a replay from that snapshot needs the markers to end them.
	adopted    bool
	ownMarkers [][]byte

	// The method patch.copy sets the fields below.
	lastEpoch int32 // the highest leader epoch emitted
	next      int64 // the offset after the last emitted batch
	bytes     int64
	identical bool // the batches are uncompacted and fill the hole exactly
}

func newPatch(x *segment.Extent, h segment.Hole, deletedBelow int64, peers []Peer) *patch {
	return &patch{
		Hole: h, epochs: x.Epochs, peers: peers, fits: x.Segment.Fits, segmentEnd: x.End, deletedBelow: deletedBelow, anchor: x.Point, maxEpoch: math.MaxInt32,
	}
}

// losesTail reports whether the patch stops before the segment's end. Recovery then truncates the log after the patch.
func (p *patch) losesTail() bool { return p.Open && p.To < p.segmentEnd }

// planToSegmentEnd is like planPatch, but continues a hole without an end beyond the recovery point, if the peers have all
// offsets up to the next segment. Otherwise recovery would take the rest for a torn write, and remove the later segments too.
func planToSegmentEnd(t *task.T, x *segment.Extent, h segment.Hole, logStart int64, peers []Peer) (*patch, error) {
	p, err := planPatch(t, x, h, logStart, peers)
	if err != nil || !p.losesTail() || x.End == math.MaxInt64 {
		return p, err
	}
	h.To = x.End
	if whole, err := planPatch(t, x, h, logStart, peers); err == nil {
		return whole, nil
	}
	return p, nil
}

// planPatch tries each peer as the first choice, and returns the patch closest in size to the hole.
func planPatch(t *task.T, x *segment.Extent, h segment.Hole, logStart int64, peers []Peer) (best *patch, err error) {
	distance := func(p *patch) int64 { return max(p.bytes-(h.End-h.Pos), h.End-h.Pos-p.bytes) }
	for i := range max(len(peers), 1) {
		p := newPatch(x, h, logStart, slices.Concat(peers[i:], peers[:i]))
		if err := p.copy(t, func([]byte) error { return nil }); err != nil {
			return nil, err
		}
		if p.identical {
			return p, nil
		}
		if best == nil || distance(p) < distance(best) {
			best = p
		}
	}
	best.compacted = !h.Open && !h.Dense && best.bytes > h.End-h.Pos
	return best, nil
}

// copy emits the batches of the hole. If a peer cannot supply an offset, it tries the next peer.
func (p *patch) copy(t *task.T, emit func(one []byte) error) error {
	p.next = p.From
	p.bytes = 0
	p.identical = true
	p.lastEpoch = p.Epoch
	var searches []markerSearch
	for _, peer := range p.peers {
		searches = append(searches, markerSearch{peer: peer, last: map[int64]int64{}})
	}

	for at := p.From; at < p.To; {
		from := at
		deleted := p.deletedBelow
		cause := ErrNoCopy
		for i := 0; i < len(p.peers) && at == from; i++ {
			data := p.peers[i](t, from)
			if data.Lags && (p.compacted || p.expired) {
				var undecided bool
				data, undecided = searches[i].decidedPart(t, data, from, p.To)
				if undecided {
					cause = errUndecided
				}
			}
			deleted = max(deleted, data.LogStart)
			var err error
			if at, err = p.take(data, from, emit); err != nil {
				return err
			}
		}
		if at == from {
			at = deleted
			if at <= from {
				return fmt.Errorf("%w of offsets %d to %d", cause, from, p.To-1)
			}
		}
	}
	if slices.ContainsFunc(searches, func(m markerSearch) bool { return !m.stillValid(t) }) {
		return fmt.Errorf("%w of offsets %d to %d", errUndecided, p.From, p.To-1)
	}
	if err := p.skipTo(p.To, emit); err != nil {
		return err
	}
	p.identical = p.identical && (p.Open || p.bytes == p.End-p.Pos)
	return nil
}

// take emits the usable batches of one response, and returns the next offset to request.
func (p *patch) take(data PeerData, at int64, emit func([]byte) error) (int64, error) {
	for rest := data.Batches; at < p.To; {
		b, err := segment.ParseBatch(rest)
		if err != nil || b.Bytes > int64(len(rest)) || b.LastOffset() < at {
			break
		}
		one := rest[:b.Bytes]
		rest = rest[b.Bytes:]
		if b.CheckCRC(one) != nil || b.Widen(one) != nil {
			break
		}
		if b.BaseOffset >= p.To && b.LeaderEpoch >= p.epochs.EpochFor(p.To-1) {
			return p.To, nil // the peer has no more batches within the hole, because it has compacted them away
		}
		if !p.accepts(&b, data.sameHistory) {
			break
		}
		if err := p.skipTo(b.BaseOffset, emit); err != nil {
			return at, err
		}
		aborted := func(a AbortedTxn) bool { return a.ProducerID == b.ProducerID && a.FirstOffset <= b.LastOffset() }
		if b.IsControl() {
			data.Aborted = slices.DeleteFunc(data.Aborted, aborted)
		} else if p.compacted && b.IsTransactional() && slices.ContainsFunc(data.Aborted, aborted) {
			// Drop the aborted records: consumers would see them, since the local transaction index no longer lists the abort.
			one = record.AppendEmptyBatch(nil, b.Header)
		}
		p.lastEpoch = max(p.lastEpoch, b.LeaderEpoch)
		p.next = b.NextOffset()
		p.bytes += int64(len(one))
		at = b.NextOffset()
		uncompacted := b.Count == b.LastOffsetDelta+1
		fitsHole := p.Open || p.bytes <= p.End-p.Pos
		p.identical = p.identical && uncompacted && fitsHole
		if err := emit(one); err != nil {
			return at, err
		}
	}
	return at, nil
}

// accepts reports whether a peer's batch may be used to fill the hole.
func (p *patch) accepts(b *segment.Batch, sameHistory bool) bool {
	listed := p.epochs.EpochFor(b.LastOffset())
	epochFits := b.LeaderEpoch == listed || b.LeaderEpoch == epoch.None
	deletedEpochFits := b.LastOffset() < p.deletedBelow && b.LeaderEpoch >= p.Epoch
	sameHistory = sameHistory || epochFits || deletedEpochFits
	// The batch must not start below p.next. The exception is a compressed message of magic 0 or 1 at the start of
	// the segment, because the segment's base offset may lie inside such a message.
	legacyAtStart := b.Magic < record.MagicV2 && p.Pos == 0 && p.next == p.From
	follows := b.BaseOffset >= p.next || legacyAtStart
	endsInHole := b.NextOffset() <= p.To || p.Open
	return sameHistory && follows && endsInHole
}

// skipTo advances p.next to the given offset without emitting data batches. It emits only the required
// transaction markers, and empty batches at p.anchor and at the end of the hole, if the segment can hold them.
func (p *patch) skipTo(end int64, emit func([]byte) error) error {
	if p.next >= end {
		return nil
	}
	p.identical = false
	offsets := []int64{p.anchor, p.To - 1}
	for _, m := range p.markers {
		offsets = append(offsets, m.LastOffset)
	}
	slices.Sort(offsets)
	for _, offset := range offsets {
		if err := p.keepMarkers(min(offset, end-1)+1, emit); err != nil {
			return err
		}
		if offset < p.next || offset >= end || !p.fits(offset) {
			continue
		}
		one := record.AppendEmptyBatch(nil, record.Header{
			MaxTimestamp: record.NoTimestamp, ProducerID: record.NoProducerID, ProducerEpoch: record.NoProducerEpoch, BaseSequence: record.NoSequence,
		})
		if i := slices.IndexFunc(p.markers, func(m index.Txn) bool { return m.LastOffset == offset }); i >= 0 {
			one = record.AppendEndTxnBatch(nil, p.markers[i].ProducerID, 0, record.EndTxnMarker{Type: record.Abort}, 0)
		}
		record.Stamp(one, offset, max(min(p.epochs.EpochFor(offset), p.maxEpoch), p.lastEpoch))
		if err := emit(one); err != nil {
			return err
		}
		p.next = offset + 1
	}
	return nil
}
