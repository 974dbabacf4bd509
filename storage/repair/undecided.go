package repair

// A replica forgets an abort when it compacts the transaction's records away. A peer that lags may still have those records, but
// not yet the marker. If a repair took them, neither replica would list them as aborted, and consumers would see them.

import (
	"fmt"
	"iter"
	"slices"

	"seedlog/clock/task"
	"seedlog/storage/segment"
)

var errUndecided = fmt.Errorf("%w with the transaction markers", ErrNoCopy)

// markerSearch reads ahead in a peer's log, to learn which transactions have ended there. It reads each offset once.
type markerSearch struct {
	peer Peer
	last map[int64]int64 // the offset of each producer's last marker below end
	end  int64
	// newest has the last of those markers in each leader epoch. One is not enough, because the search may go on in the peer's
	// new records after a truncation has removed the markers that it found first.
	newest []segment.Batch
}

// decidedPart returns the peer's batches from the offset "from" on, up to the first below "to" whose transaction has no marker on
// that peer. first is the peer's response for that offset. undecided is true if the result is empty because of such a batch.
func (m *markerSearch) decidedPart(t *task.T, first PeerData, from, to int64) (data PeerData, undecided bool) {
	needsMarker := func(b *segment.Batch) bool {
		return b.IsTransactional() && !b.IsControl() && b.Count > 0 && b.BaseOffset < to
	}
	var transactional []segment.Batch
	end := from
	for b := range wholeBatches(first.Batches) {
		end = b.NextOffset()
		if needsMarker(&b) {
			transactional = append(transactional, b)
		}
	}
	if len(transactional) == 0 {
		return first, false
	}
	for _, b := range transactional {
		if !m.hasMarker(t, &b) {
			end = b.BaseOffset
			break
		}
	}

	// Fetch again, because the first response may be older than a marker, and would then not list its abort. The peer may have
	// replaced a diverged tail meanwhile, so the second response can have other batches.
	data = m.peer(t, from)
	size := int64(0)
	for b := range wholeBatches(data.Batches) {
		if b.NextOffset() > end || (needsMarker(&b) && m.last[b.ProducerID] < b.NextOffset()) {
			break
		}
		size += b.Bytes
	}
	data.Batches = data.Batches[:size]
	return data, size == 0
}

// hasMarker reports whether the peer has a marker of the batch's producer after that batch. The first calls for
// the batches must come in the order of their offsets.
func (m *markerSearch) hasMarker(t *task.T, of *segment.Batch) bool {
	m.end = max(m.end, of.NextOffset())
	for m.last[of.ProducerID] < of.NextOffset() {
		before := m.end
		for b := range wholeBatches(m.peer(t, before).Batches) {
			m.end = max(m.end, b.NextOffset())
			if b.IsControl() {
				m.last[b.ProducerID] = b.BaseOffset
				m.newest = append(slices.DeleteFunc(m.newest, func(x segment.Batch) bool { return x.LeaderEpoch == b.LeaderEpoch }), b)
			}
		}
		if m.end == before {
			return false
		}
	}
	return true
}

// stillValid reports whether the peer still has the markers that were found. They may have been in a diverged tail. Once the peer
// has truncated that, its responses no longer list those aborts.
func (m *markerSearch) stillValid(t *task.T) bool {
	for _, marker := range m.newest {
		b, _, err := segment.FirstStored(m.peer(t, marker.BaseOffset).Batches)
		if err != nil || b.BaseOffset != marker.BaseOffset || b.LeaderEpoch != marker.LeaderEpoch {
			return false
		}
	}
	return true
}

// wholeBatches yields the batches of a response, up to the first that is incomplete.
func wholeBatches(rest []byte) iter.Seq[segment.Batch] {
	return func(yield func(segment.Batch) bool) {
		for {
			b, one, err := segment.FirstStored(rest)
			if err != nil || !yield(b) {
				return
			}
			rest = rest[len(one):]
		}
	}
}
