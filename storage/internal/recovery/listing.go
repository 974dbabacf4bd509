package recovery

import (
	"errors"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/epoch"
	"seedlog/storage/internal/folder"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/recovery/decision"
	"seedlog/storage/internal/segment"
)

// Listing describes the files of a log that could not be loaded. It changes none of them.
type Listing struct{ gaps *gapReader }

// Inspect builds a Listing from infos, the files in a log's folder, and reads the stored leader epochs and
// segment summaries. It leaves out the segments below the log start.
func Inspect(t *task.T, f *folder.Folder, cfg folder.Settings, s Stored, infos []disk.Info) (Listing, error) {
	s.Listed = true // the failed load has stored the recovery point
	found, e, err := gather(t, &Log{Folder: f, Settings: cfg}, s, layout.LogFiles(infos))
	if err != nil {
		return Listing{}, errors.Join(err, closeAll(t, found.segments))
	}
	plan := decision.Decide(e)
	return Listing{&gapReader{folder: f, plan: &plan, segments: found.segments[plan.Dropped:]}}, closeAll(t, found.segments[:plan.Dropped])
}

// Segments lists the segments that have a .log.
func (l Listing) Segments() []*segment.Segment { return l.gaps.segments }

// Extent returns segment i together with the offset bounds and leader epochs that its batches must match.
func (l Listing) Extent(i int) segment.Extent {
	return *extentOf(l.gaps.plan, l.gaps.segments, i, l.gaps.plan.EpochsLost)
}

// Epochs is the stored leader epoch cache.
func (l Listing) Epochs() epoch.Cache { return *l.gaps.plan.Epochs }

// Close closes the segments.
func (l Listing) Close(t *task.T) error { return closeAll(t, l.gaps.segments) }

// MissingAfter returns a segment.Hole (a range of unreadable offsets) for each segment that is missing after
// segment i. The argument "end" is the offset after segment i's last batch.
func (l Listing) MissingAfter(t *task.T, i int, end int64) (holes []segment.Hole, err error) {
	bases, dense, err := l.gaps.missingAfter(t, i, end)
	return l.holes(bases, l.gaps.segments[i+1].Base, dense), err
}

// MissingHead returns a hole for each segment that is missing before the first one.
func (l Listing) MissingHead() []segment.Hole {
	p := l.gaps.plan
	if len(p.MissingHead) == 0 {
		return nil
	}
	return l.holes(p.MissingHead, p.Segments[0].Base, p.Cleaned == 0 && !p.Compact)
}

func (l Listing) holes(bases []int64, end int64, dense bool) (holes []segment.Hole) {
	for k, base := range bases {
		h := segment.Hole{End: l.gaps.plan.Summaries[base].Bytes, Missing: true, Dense: dense, Cause: decision.ErrSegmentMissing}
		h.From, h.To = base, end
		if k+1 < len(bases) {
			h.To = bases[k+1]
		}
		holes = append(holes, h)
	}
	return holes
}
