package repair

// A replica forgets an abort when it compacts the transaction's records away. A peer that lags may still have those records, but
// not yet the marker. If a repair took them, neither replica would list them as aborted, and consumers would see them.

import (
	"fmt"
	"maps"
	"slices"

	"seedlog/clock/task"
	"seedlog/storage/segment"
)

var errUndecided = fmt.Errorf("%w with the transaction markers", ErrNoCopy)

// decidedPart returns the peer's batches from the offset on, up to the first whose transaction has no marker on that peer.
// first is the peer's response for that offset. undecided is true if the result is empty because of such a batch.
func decidedPart(t *task.T, peer Peer, offset int64, first PeerData) (data PeerData, undecided bool) {
	open := map[int64]int64{} // the first offset of each producer's transaction, until its marker is found
	end, transactional := followTxns(first.Batches, offset, open, true)
	if !transactional {
		return first, false
	}
	for at := end; len(open) > 0; {
		next, _ := followTxns(peer(t, at).Batches, at, open, false)
		if next == at {
			end = slices.Min(slices.Collect(maps.Values(open)))
			break
		}
		at = next
	}

	// Fetch again, because the first response may be older than a marker, and would then not list its abort.
	data = peer(t, offset)
	size := int64(0)
	for b, ok := batchAt(data.Batches, 0); ok && b.NextOffset() <= end; b, ok = batchAt(data.Batches, size) {
		size += b.Bytes
	}
	data.Batches = data.Batches[:size]
	return data, size == 0
}

// followTxns removes from open the producers that have a marker among the batches. If begins is set, it also adds the transactions
// that begin there, and reports whether it has found any. next is the offset after the batches, or the given offset if there are none.
func followTxns(batches []byte, offset int64, open map[int64]int64, begins bool) (next int64, found bool) {
	next = offset
	pos := int64(0)
	for b, ok := batchAt(batches, 0); ok; b, ok = batchAt(batches, pos) {
		pos += b.Bytes
		next = max(next, b.NextOffset())
		_, known := open[b.ProducerID]
		switch {
		case b.IsControl():
			delete(open, b.ProducerID)
		case begins && b.IsTransactional() && b.Count > 0 && !known:
			open[b.ProducerID] = b.BaseOffset
			found = true
		}
	}
	return next, found
}

// batchAt parses the batch at a byte position. ok is false unless the whole batch is there.
func batchAt(batches []byte, pos int64) (b segment.Batch, ok bool) {
	b, _, err := segment.FirstStored(batches[pos:])
	return b, err == nil
}
