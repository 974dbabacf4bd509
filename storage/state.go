package storage

import "seedlog/storage/read"

// writer is a Log whose Gate, the lock that serializes changes to the log, is held by the caller: see
// Log.enter. The log's steps that need this lock are defined on writer. A step of one of the log's parts takes the writer
// as an argument.
//
// If writer.staged is not nil, it holds batches that are accepted but not yet written (see stage.go). They
// belong at the end of the active segment, have the latest leader epoch, and are already applied to the
// producer state. stagedEnd is the offset after them.
type writer struct {
	*Log
	staged      *stage // nil while nothing is staged
	loadedPoint int64  // the recovery point on disk when the log was loaded, or -1
	sweptBy     *Dir   // the directory that will release the active segment's descriptor once it is idle, or nil
	background  backgroundSync
	gaps        gapMarker
}

// The fields of the remaining types in this file are guarded by Log.mu.

// offsetState is where a log begins and ends.
//
//   - start ≤ hw.offset ≤ leo.offset, and leo is at the end of the active segment.
//   - start is below the first segment only in a tiered log, and hw never is.
//   - Each file position in hw, lso and recent is unresolved, or valid since the last truncation.
type offsetState struct {
	start       int64
	leo         position
	stagedEnd   int64 // the offset after the staged batches, or 0
	floor       int64 // see Log.SetFloor
	hw          position
	lso         position // the position of the last stable offset, if known
	recent      recentPositions
	laggards    read.Laggards
	truncations int64 // the log's "generation"; a read or sync is retried if this count changes while it runs
	rewrites    int64 // see OffsetSnapshot.Rewrites
	truncating  bool  // the Gate's holder is removing or shortening segments that readers still see
	audited     int64 // truncations+1 as of Audit's last StateRestored report, so that Audit reports once per generation
}

// serviceState holds a log's settings and whether it is online. Once set, the fields "closed" and "err" are
// never cleared, except that Reload clears the error of an unloaded log.
type serviceState struct {
	cfg        *Config // shared with other logs, and never changed in place
	cfgVersion int64   // counts the changes of cfg
	jitterMs   int64   // subtracted from segment.ms for the active segment
	err        error
	closed     bool
}

// checkpointState records what the recovery point checkpoint of the log's directory says about the log. Only that
// directory's [Checkpoints] change it once the log is loaded.
type checkpointState struct {
	storedPoint storedPoint
	marked      bool // the folder has layout.NewLogMarker
}

// position locates an offset: pos bytes into the segment with that base offset. A negative base means that the
// location is unknown.
type position struct {
	offset int64
	base   int64
	pos    int64
}

func unresolved(offset int64) position { return position{offset, -1, -1} }

// locate returns the cached position of an offset, or an unresolved one. The caller holds mu.
func (o *offsetState) locate(offset int64) position {
	if offset == o.leo.offset {
		return o.leo
	}
	if offset == o.hw.offset && o.hw.base >= 0 {
		return o.hw
	}
	if p, ok := o.recent.find(offset); ok && p.offset == offset {
		return p
	}
	return unresolved(offset)
}

// nextOffset is Log.NextOffset for a caller that holds mu.
func (o *offsetState) nextOffset() int64 { return max(o.leo.offset, o.stagedEnd) }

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
