// Package repair finds damage in a log and fills it with batches from other replicas. Damage goes through
// three steps, while the rest of the log keeps serving:
//
//	suspect   a read or Scrub meets a bad batch, and marks the segment
//	Survey    reads the whole segment and records its holes, the damaged ranges
//	Repair    compares the segment with another replica's, and takes the holes and all that differs from it
//
// If recovery at startup needs the damaged batches, the log stays offline and is called unloaded. It is
// surveyed and repaired in the same way, and then loaded again. If no replica has the damaged batches, Salvage
// removes them so that the rest can be read.
package repair

import (
	"slices"

	"seedlog/clock/task"
	"seedlog/storage/folder"
	"seedlog/storage/logview"
	"seedlog/storage/segment"
)

// InPlace has the log operations, beyond [logview.Log], that a repair needs to change segments in place.
type InPlace interface {
	// SyncIdle waits until the whole log is durable and no sync is running. It is called within Log.Exclusive.
	SyncIdle(t *task.T) error
	// ForgetPositions drops the cached file positions of offsets, which may point to the start of a hole.
	ForgetPositions()
	// StoreRecoveryPoint checkpoints the log's synced end.
	StoreRecoveryPoint(t *task.T) error
	// Uncompact interrupts the log's retention and compaction, and lowers its cleaner offset to the given offset.
	Uncompact(t *task.T, from int64) error
	// ReplaceForRepair is Log.Replace for one segment. rewrites says that the repair replaces valid batches too, and not only damage.
	ReplaceForRepair(t *task.T, s *segment.Segment, invalidations int64, rewrites bool) (logview.Replacement, error)
	// BeforePatch is called within Log.Exclusive before a peer's batches are written to an unloaded log. It lowers the cleaner
	// offset to the given offset. losesTail says that the patch ends at the recovery point, and that any later records are lost.
	BeforePatch(t *task.T, from int64, losesTail bool) error
	// Fail takes the log offline, and returns the error to report to callers.
	Fail(t *task.T, err error) error

	// Damaged and Repaired announce that a range of offsets, of the given size in bytes, was found damaged or was
	// repaired. They must not block.
	Damaged(r segment.Range, bytes int64, cause error)
	Repaired(r segment.Range, bytes int64)
}

// Repairer surveys and repairs one log.
type Repairer struct {
	log    logview.Log
	host   InPlace
	folder *folder.Folder
}

// New returns the repairer of a log. The log's Err method must return nil even if damage has kept the log from
// loading, so that such a log can be repaired.
func New(log logview.Log, host InPlace, f *folder.Folder) Repairer {
	return Repairer{log, host, f}
}

// flush syncs all batches that have been appended so far.
func (r Repairer) flush(t *task.T) error { return r.log.Sync(t, r.log.Snapshot().Next) }

// stableExtent returns a segment's extent and Snapshot.Invalidations, which counts the log's truncations and similar
// changes to existing content. It reads both while no truncation is in progress.
func (r Repairer) stableExtent(t *task.T, s *segment.Segment) (x segment.Extent, invalidations int64, err error) {
	err = r.log.Exclusive(t, func() error {
		if err := r.log.Err(); err != nil {
			return err
		}
		x, err = r.folder.Extent(s)
		invalidations = r.log.Snapshot().Invalidations
		return err
	})
	return x, invalidations, err
}

// whileUnchanged calls fn within Log.Exclusive. It returns ErrInterrupted instead if the log is out of
// service, no longer has s, or had a truncation or similar change since stableExtent returned `invalidations`.
func (r Repairer) whileUnchanged(t *task.T, s *segment.Segment, invalidations int64, fn func() error) error {
	return r.log.Exclusive(t, func() error {
		if v := r.log.Snapshot(); r.log.Err() != nil || v.Invalidations != invalidations || !slices.Contains(v.Segments, s) {
			return logview.ErrInterrupted
		}
		return fn()
	})
}
