package recovery

import (
	"errors"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/epoch"
	"seedlog/storage/internal/folder"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/segment"
)

// Listing describes the files of a log that could not be loaded. It changes none of them.
type Listing struct{ p *loading }

// Inspect builds a Listing from infos, the files in a log's folder, and reads the stored leader epochs and
// segment summaries. It leaves out the segments below the log start.
func Inspect(t *task.T, f *folder.Folder, cfg folder.Settings, s Stored, infos []disk.Info) (Listing, error) {
	p := newLoading(Log{Folder: f, Settings: cfg}, s)
	p.list(layout.LogFiles(infos))
	err := p.readEviction(t)
	p.Segments = p.Segments[max(segment.Floor(p.Segments, max(p.Start, p.Eviction.Below)), 0):]
	return Listing{p}, errors.Join(err, p.readEpochs(t), p.readSummaries(t), p.readManifest(t, infos))
}

// Segments lists the segments that have a .log.
func (l Listing) Segments() []*segment.Segment { return l.p.Segments }

// Extent returns segment i together with the offset bounds and leader epochs that its batches must match.
func (l Listing) Extent(i int) segment.Extent { return *l.p.extent(i) }

// Outdated reports whether segment i is an obsolete version, such as one restored from a backup; see
// segment.ErrOutdated.
func (l Listing) Outdated(i int) bool { return l.p.outdated(i) }

// Epochs is the stored leader epoch cache.
func (l Listing) Epochs() epoch.Cache { return l.p.Epochs }

// Close closes the segments.
func (l Listing) Close(t *task.T) error { return l.p.close(t) }

// MissingAfter returns a segment.Hole (a range of unreadable offsets) for each segment that is missing after
// segment i. The argument "end" is the offset after segment i's last batch.
func (l Listing) MissingAfter(t *task.T, i int, end int64) (holes []segment.Hole, err error) {
	bases, dense, err := l.p.missingAfter(t, i, end)
	return l.holes(bases, l.p.Segments[i+1].Base, dense), err
}

// MissingHead returns a hole for each segment that is missing before the first one.
func (l Listing) MissingHead() []segment.Hole {
	bases := l.p.missingHead()
	if len(bases) == 0 {
		return nil
	}
	return l.holes(bases, l.p.Segments[0].Base, l.p.Cleaned == 0 && !l.p.Settings.Compact)
}

func (l Listing) holes(bases []int64, end int64, dense bool) (holes []segment.Hole) {
	for k, base := range bases {
		h := segment.Hole{End: l.p.summaries[base].Bytes, Missing: true, Dense: dense, Cause: errSegmentMissing}
		if h.From, h.To = base, end; k+1 < len(bases) {
			h.To = bases[k+1]
		}
		holes = append(holes, h)
	}
	return holes
}
