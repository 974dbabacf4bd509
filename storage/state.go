package storage

import (
	"seedlog/clock/task"
	"seedlog/storage/epoch"
	"seedlog/storage/internal/folder"
	"seedlog/storage/internal/logview"
	"seedlog/storage/internal/segment"
	"seedlog/storage/producer"
)

// writer is a Log whose Gate the caller holds: see Log.enter. Its methods are those that need the Gate.
//
// While staged is set, its batches continue the active segment in the latest epoch, the producer state
// knows them, and stagedEnd is the offset after them.
type writer struct {
	*Log
	staged      *stage // nil while nothing is staged
	loadedPoint int64  // the recovery point on disk when the log was loaded, or -1
	sweptBy     *Dir   // the directory that will unpin the active segment, or nil
	growth      growth
	gaps        gapMarker
}

// The other types here are guarded by the log's mu.

// offsetState is where a log begins and ends.
//
//   - start ≤ hw.offset ≤ leo.offset, and leo lies at the end of the active segment.
//   - start lies below the first segment only in a tiered log, and hw never does.
//   - The positions in hw, lso and recent are of the current generation, or unresolved.
type offsetState struct {
	start       int64
	nextStart   int64           // what start is about to be, once that is durable
	evicted     folder.Eviction // as stored; changed under the Gate too
	forgot      bool            // forgetRemote has raised start, and epochs and producers have yet to follow
	leo         position
	stagedEnd   int64 // the offset behind what is staged, or 0
	hw          position
	lso         position // of the last stable offset, if resolved
	recent      recent
	truncations int64 // generation: readers and syncs that straddle one start over
	audited     int64 // Audit has reported the generations below this one
}

// historyState is what follows from the batches up to the next offset.
//
//   - An epoch is durable before its first batch is written. Only BeginEpoch sets epochs before it is durable.
//   - fence never goes back.
type historyState struct {
	epochs    epoch.Cache
	fence     int32 // leaders' appends of earlier epochs are refused
	producers *producer.State
}

// syncState is how much of a log is durable.
//
//   - synced ≤ leo.offset. It rises only by a sync that no truncation came between.
//   - One task syncs at a time, and none begins while pointMax is set.
//   - The recovery point passes neither synced nor the base of an unsealed segment.
type syncState struct {
	synced      int64              // everything below is durable
	pointMax    int64              // bounds the recovery point while a truncation is under way
	unsealed    []*segment.Segment // sealed, their derived files not yet durable
	namesDirty  bool               // the directory has names that are not durable
	indexSyncs  indexSyncs
	syncing     bool
	flushing    bool // a task that syncs rolled segments runs
	syncWaiters []*task.T
	onSynced    func(int64)
	lastFlushMs int64
	storedPoint storedPoint
	marked      bool     // the folder has the marker of a new log
	dueAt       dueTimes // what housekeeping owes the log
}

// indexSyncs counts the requests that a sync include the indexes of the active segment.
type indexSyncs struct{ asked, done int64 }

func (x indexSyncs) owed() bool { return x.done < x.asked }

// serviceState is whether a log serves, and with which settings.
//
//   - closed is final. So is err, unless Reload clears it together with unloaded.
type serviceState struct {
	cfg        Config
	cfgVersion int64 // counts the changes of cfg
	jitterMs   int64 // of the active segment's roll
	err        error
	closed     bool
	unloaded   bool // see Unloaded
	unclean    bool // see WasUnclean
	lostTail   bool // see LostTail
}

// cleanupState is what a log keeps for retention and compaction.
//
//   - cuts grows before the content changes, other than by appends and cleanup: see invalidateCleanup.
//   - The cleaner offset does not reach into the active segment.
type cleanupState struct {
	cuts int64
	// plannedStart is the highest log start offset of a StartMove. It may be checkpointed already.
	plannedStart int64
	progress     logview.Progress
}

// position is an offset and where it is: in the segment that begins at base, pos bytes in.
// A negative base means that the place is not known.
type position struct {
	offset int64
	base   int64
	pos    int64
}

// noPointMax bounds nothing.
const noPointMax = 1<<63 - 1

func unresolved(offset int64) position { return position{offset, -1, -1} }

// locate finds an offset's place among what is in memory. Under mu.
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

// nextOffset is NextOffset under mu.
func (o *offsetState) nextOffset() int64 { return max(o.leo.offset, o.stagedEnd) }
