// Package recovery turns the files in a partition's folder into a log. It finds the end, truncates writes that a
// crash left unfinished, and rebuilds indexes, epochs and producer state. It destroys no durable bytes: damage
// to them is reported as segment.ErrCorrupt.
//
//	gather ──Evidence──> decision.Decide ──Plan──> scan ──> finisher
//
// Any step may return a *decision.Damage, which [Load] turns into ErrCorrupt.
package recovery

import (
	"errors"
	"fmt"
	"math"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/destroy"
	"seedlog/storage/epoch"
	"seedlog/storage/internal/folder"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/recovery/decision"
	"seedlog/storage/internal/segment"
	"seedlog/storage/producer"
)

// Stored holds a log's entries in the log directory's checkpoints.
type Stored = decision.Stored

// Log describes the log to load.
type Log struct {
	Name     string
	Folder   *folder.Folder
	Settings folder.Settings
	Sole     decision.Sole
	// Snapshotted is set for the metadata log, whose owner checks the log start against the metadata snapshots.
	Snapshotted bool
	// Files is the log's files, if the caller has listed them. Otherwise it is nil.
	Files []disk.Info
	// EpochsFrom returns, for a given log start offset, the lowest offset whose leader epoch the log keeps.
	EpochsFrom func(start int64) int64
	// OnSegment, if not nil, is called after each segment has been loaded. OnTruncate is called when recovery truncates
	// the log.
	OnSegment  func()
	OnTruncate func(offset, bytes int64, why error)
	// Syncing, if not nil, must call sync. That step only waits for the disk, so other logs can be read meanwhile.
	Syncing func(t *task.T, sync func(*task.T) error) error
}

// Loaded is the state of a log after loading. After ErrCorrupt, the offsets [End, Point) are damaged.
type Loaded struct {
	Segments    []*segment.Segment
	Epochs      epoch.Cache
	Producers   *producer.State
	Start, End  int64
	Point       int64 // the recovery point, as stored or inferred
	StorePoint  bool  // the recovery point must be stored before the log is used
	LostTail    bool  // the log ends below an offset that it is known to have reached
	Marked      bool  // the folder has layout.NewLogMarker
	MayHaveGaps bool  // the folder has layout.GapMarker
	Checked     int64 // the number of bytes that recovery read to verify the log
	Uncovered   int64 // bytes of the active segment that the next recovery would read
	Committed   int64 // the high watermark stored in the folder.SegmentPoint, if recovery used one
	Eviction    folder.Eviction
}

// Load recovers a log and calls publish with the result. If Load fails, it closes the log's segments.
func Load(t *task.T, log Log, s Stored, publish func(Loaded)) (Loaded, error) {
	v, err := newScan(t, &log, s)
	if err == nil {
		err = v.run(t)
	}
	f := finisher{scan: v}
	if err == nil {
		err = f.run(t)
	}
	if damage, damaged := errors.AsType[*decision.Damage](err); damaged {
		err = v.corrupt(damage)
	}
	log.Folder.EndLoading()
	if err == nil {
		publish(v.Loaded)
		err = f.storeSummaries(t)
	}
	if err == nil {
		err = log.Folder.SettleClaims(t, v.found.claims, log.Settings.Compact || s.Cleaned > 0)
	}
	if errors.Is(err, segment.ErrBadBatch) && !errors.Is(err, segment.ErrCorrupt) {
		err = v.corrupt(&decision.Damage{From: v.Start, Cause: err})
	}
	if err != nil {
		err = errors.Join(err, closeAll(t, v.Segments))
	}
	return v.Loaded, err
}

// newScan completes or undoes the segment deletions and replacements that a crash interrupted, gathers the evidence
// and decides. It is the only step that lists the log's folder. The scan is not nil even after an error.
func newScan(t *task.T, log *Log, stored Stored) (v *scan, err error) {
	v = &scan{log: log, plan: new(decision.Plan), Loaded: Loaded{Start: stored.LogStart, Point: stored.RecoveryPoint}}
	infos := log.Files
	swapped := false
	if infos == nil {
		infos, swapped, err = log.Folder.Settle(t)
	} else {
		infos, swapped, err = log.Folder.SettleListed(t, infos)
	}
	if err != nil {
		return v, err
	}
	found, e, err := gather(t, log, stored, infos)
	v.found = found
	v.Segments = found.segments
	if err == nil {
		err = found.readDurableEnd(t, &e)
	}
	if err != nil {
		return v, err
	}
	log.Folder.BeginLoading(t, e.Snapshots)
	v.Epochs, e.Epochs = *e.Epochs, &v.Epochs
	p := decision.Decide(e)

	v.plan = &p
	v.Start = p.Start
	v.Point = p.Point
	v.StorePoint = p.Inferred
	v.Marked = p.Traces.NewLog
	v.MayHaveGaps = p.Traces.GapMarker
	v.Eviction = found.eviction
	v.epochs = epochKeeper{folder: log.Folder, plan: &p, cache: &v.Epochs, lost: p.EpochsLost}
	v.gaps = gapReader{folder: log.Folder, plan: &p, segments: v.Segments[p.Dropped:], compacted: swapped}
	v.txns = txnIndexer{found: found, snapshots: p.Snapshots}
	return v, v.removeObsolete(t)
}

// removeObsolete removes the segments that the plan drops, and a segment point that does not match the log. Later
// appends could happen to match that point, and the next recovery would take them for durable.
func (v *scan) removeObsolete(t *task.T) error {
	for range v.plan.Dropped {
		var why destroy.Reason = destroy.RecordedStart{Offset: v.Start}
		if v.Eviction.Below > v.Start {
			why = destroy.Replaced{End: v.Eviction.Below}
		}
		if err := destroy.Check(0, v.Segments[1].Base, why); err != nil {
			return err
		}
		if err := v.log.Folder.Discard(t, v.Segments[0], false); err != nil {
			return err
		}
		v.Segments = v.Segments[1:]
	}
	if v.found.has(layout.SegmentPointFile) && !v.plan.Resumes {
		return v.log.Folder.WithdrawSegmentPoint(t, math.MaxInt64)
	}
	return nil
}

// corrupt makes [v.End, v.Point) cover the damage, and returns it as a segment.ErrCorrupt. A raised recovery point is
// stored, because it bounds the range to be repaired.
func (v *scan) corrupt(d *decision.Damage) error {
	v.StorePoint = v.StorePoint || v.plan.Raised || d.To > v.Point
	v.End = d.From
	v.Point = max(v.Point, d.To)
	why := d.Cause
	if v.plan.Inferred {
		why = fmt.Errorf("%w (the log has no recovery point, so nothing is cut)", why)
	}
	if v.plan.Sole.Is {
		why = fmt.Errorf("%w; stop the node, and put the files back or give the offsets up with: seedlog log repair %s", why, v.log.Folder.HeldPath())
	}
	return fmt.Errorf("%w: %s: offsets [%d, %d) were durable and are damaged: %w", segment.ErrCorrupt, v.log.Name, v.End, v.Point, why)
}

// badTrusted converts segment.ErrBadBatch from the durable segment s into damage from the given offset on. It returns
// any other error unchanged.
func badTrusted(s *segment.Segment, offset int64, err error) error {
	if errors.Is(err, segment.ErrBadBatch) {
		return &decision.Damage{From: max(s.Base, offset), To: offset, Cause: err}
	}
	return err
}
