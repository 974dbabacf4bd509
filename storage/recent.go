package storage

// recentPositions caches the positions of a log's last batches, so that reads near the log end and updates of the high
// watermark need no index lookup. The log's mu guards it.
type recentPositions struct {
	ring []recentBatch // grows to recentBatches, so that an idle log holds little
	n    int           // number of batches added since the last reset
}

type recentBatch struct {
	position   // position.offset is the batch's base offset
	last, size int64
}

const recentBatches = 32

func (r *recentPositions) reset() { r.n = 0 }

func (r *recentPositions) add(p position, last, size int64) {
	i := r.n % recentBatches
	if i == len(r.ring) {
		r.ring = append(r.ring, recentBatch{})
	}
	r.ring[i] = recentBatch{p, last, size}
	r.n++
}

// find returns the position of the first batch whose last offset is at least offset, if the cache covers that
// offset.
func (r *recentPositions) find(offset int64) (position, bool) {
	i := r.index(offset)
	if i < 0 {
		return position{}, false
	}
	return r.ring[i].position, true
}

// findSized is like find, but also returns the batch's size.
func (r *recentPositions) findSized(offset int64) (position, int64, bool) {
	i := r.index(offset)
	if i < 0 {
		return position{}, 0, false
	}
	return r.ring[i].position, r.ring[i].size, true
}

func (r *recentPositions) index(offset int64) int {
	have := min(r.n, recentBatches)
	// An offset before the oldest cached batch may belong to a batch that is not cached.
	lo, hi := r.n-have, r.n
	if have == 0 || r.ring[lo%recentBatches].offset > offset || r.ring[(hi-1)%recentBatches].last < offset {
		return -1
	}
	for lo < hi {
		mid := (lo + hi) / 2
		if r.ring[mid%recentBatches].last < offset {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo % recentBatches
}
