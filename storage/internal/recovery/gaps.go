package recovery

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/index"
	"seedlog/storage/internal/files"
	"seedlog/storage/internal/folder"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/segment"
)

// A segment may end below the base of the next one for three reasons:
//
//	Kafka's cleaner removed the batches     accepted; Seedlog's cleaner leaves no such gap
//	a crash lost an unsynced tail           the log is cut there
//	a .log file was removed or shortened    damage: the log stays unloaded until it is repaired

// errSegmentMissing is the cause of damage when the bytes are absent rather than corrupt.
var errSegmentMissing = errors.New("a segment is missing or has lost its end")

// gapEvidence holds facts that help decide whether an offset gap is damage. They supplement the stored
// summaries ([segment.Summary]), which record the offsets and size of each durable segment.
type gapEvidence struct {
	orphans            []int64 // base offsets with indexes but no .log, ascending
	searched, thinning bool    // whether showsCompaction has scanned the log, and its result
	ownFiles           bool    // the folder has files that only Seedlog writes, so it once had summaries
	earlierGap         bool    // acceptGap has already seen a gap above the recovery point
}

// checkGap returns ErrCorrupt if durable batches are missing after segment i, which ends at p.End.
func (p *loading) checkGap(t *task.T, i int) error {
	bases, _, err := p.missingAfter(t, i, p.End)
	if len(bases) == 0 {
		return err
	}
	return p.missing(bases[0], p.Segments[i+1].Base)
}

// missing returns ErrCorrupt for the missing offsets [from, to). It raises the recovery point above that
// range, so that recovery leaves the range to be repaired instead of truncating the log there.
func (p *loading) missing(from, to int64) error {
	if p.End = from; p.Point < to {
		p.Point, p.StorePoint = to, true
	}
	return p.corrupt(from, fmt.Errorf("%w: the next segment begins at %d", errSegmentMissing, to))
}

// continues reports whether the log continues with segment i even though that segment does not begin at p.End,
// the end of segment i-1. A false result means that a crash lost the tail of segment i-1. continues is called
// only if segment i-1 extends above the recovery point.
func (p *loading) continues(t *task.T, i int) (bool, error) {
	prev, base := p.Segments[i-1], p.Segments[i].Base
	_, durable := p.summaryOf(i - 1)
	if tooWide(prev.Base, base) || p.End < base && durable {
		return true, nil
	}
	// Without Seedlog's files or a cleaner checkpoint, it is unknown which segments Kafka has compacted.
	unknown := p.adopted() && p.NoCleaner
	_, synced := p.summarizedAfter(i-1, p.End)
	if p.End < base && (prev.Base < p.Cleaned || unknown || synced) {
		p.StorePoint = true // store the recovery point: the next startup may lack the evidence to accept this gap
		return true, p.checkGap(t, i-1)
	}
	if p.End < p.Point {
		return false, p.corrupt(p.End, fmt.Errorf("the next segment begins at %d", base))
	}
	return false, nil
}

// tooWide reports whether the offsets [base, next) exceed the 32-bit relative offsets of one segment.
func tooWide(base, next int64) bool { return next-1-base > math.MaxInt32 }

// adopted reports whether the folder was taken over from Kafka or from an earlier Seedlog release, judging by
// the absence of Seedlog's own files.
func (p *loading) adopted() bool {
	_, summarized := p.sizes[layout.SummariesFile]
	return !summarized && !p.Marked
}

// missingAfter returns the base offsets of the segments that are missing after segment i. The argument "end"
// is the offset after segment i's last batch. The result "dense" is true if the log was never compacted, in
// which case every gap is damage.
func (p *loading) missingAfter(t *task.T, i int, end int64) (bases []int64, dense bool, err error) {
	s, next := p.Segments[i], p.Segments[i+1].Base
	if m, ok := p.summaryOfSize(s); end >= next || tooWide(s.Base, next) || ok && m.End == next {
		return nil, false, nil
	}
	if dense = s.Base >= p.Cleaned && !p.Settings.Compact && !slices.ContainsFunc(p.Segments[:len(p.Segments)-1], p.emptied); dense {
		compacted, err := p.showsCompaction(t)
		if dense = !compacted; err != nil {
			return nil, false, err
		}
	}
	shortened := false
	if !dense && p.durable(i) {
		if shortened, err = p.indexedFrom(t, s, end, next); err != nil {
			return nil, false, err
		}
	}
	if !dense && !shortened && p.Folder.HasPeers {
		if shortened, err = p.doubtsGap(t, s, end, next); err != nil {
			return nil, false, err
		}
	}
	if dense || shortened {
		bases = append(bases, end)
	}
	for _, base := range p.orphans {
		if end <= base && base < next {
			bases = append(bases, base)
		}
	}
	if summarized, _ := p.summarizedAfter(i, end); len(bases) > 0 || !p.summariesOutdated() {
		bases = append(bases, summarized...)
	}
	slices.Sort(bases)
	return slices.Compact(bases), dense, nil
}

// doubtsGap reports whether the offsets [end, next) after s may have been lost rather than compacted away.
// Only a comparison with another replica can settle that. A gap is in doubt if the segment summaries are lost,
// or if there is evidence that Kafka's cleaner did not create the gap.
func (p *loading) doubtsGap(t *task.T, s *segment.Segment, end, next int64) (bool, error) {
	if p.Folder.Manifest.Exists() {
		return !p.manifest.has(folder.Version{Base: s.Base, End: next, Bytes: s.Size()}) || p.endsEarly(s, next), nil
	}
	if p.adopted() {
		return p.ownFiles, nil
	}
	if p.Folder.Epochs.HasCopy() {
		return true, nil // Kafka deletes that copy when it starts, and the summaries would cover a gap from before then
	}
	if m, ok := p.summaryOfSize(s); ok && m.End == end && (next > p.Cleaned || p.ranLast()) {
		return true, nil // the segment and its summary agree, but both may have been restored from an old backup
	}
	if active, err := p.copiedWhileActive(t, s); active || err != nil || s.Base < p.Cleaned {
		return active, err
	}
	compacted, err := p.showsCompaction(t)
	return !compacted, err
}

// ranLast reports whether Seedlog, rather than Kafka, was the last to run on this log, judging by which of
// them wrote the newest producer snapshot.
func (p *loading) ranLast() (own bool) {
	if n := len(p.snapshots); n > 0 {
		_, own = p.sizeOf(p.snapshots[n-1], layout.ProducersSuffix)
	}
	return own
}

// emptied reports whether the sealed segment s is empty and no summary says that it once had data. Kafka's
// cleaner may then have removed all its batches.
func (p *loading) emptied(s *segment.Segment) bool {
	return s.Size() == 0 && p.summaries[s.Base].Bytes == 0
}

// copiedWhileActive reports whether a segment's files are a backup taken while it was the active segment. Its
// offset index then ends with preallocated space, which a roll or a cleaner would have trimmed.
func (p *loading) copiedWhileActive(t *task.T, s *segment.Segment) (bool, error) {
	if size, _ := p.sizeOf(s.Base, layout.OffsetsSuffix); size <= index.OffsetEntrySize {
		return false, nil
	}
	b, err := files.Read(t, p.Folder.Disk(), layout.SegmentName(p.Folder.HeldPath(), s.Base, layout.OffsetsSuffix))
	_, trimmed := lastIndexed(b, layout.OffsetsSuffix)
	return !trimmed, err
}

// indexedFrom reports whether the last entry of s's offset index or time index has an offset in [end, next),
// the gap after s's last batch. If so, the .log file has lost its tail: had a cleaner removed those batches,
// it would have rewritten the indexes too.
func (p *loading) indexedFrom(t *task.T, s *segment.Segment, end, next int64) (bool, error) {
	for _, suffix := range [...]string{layout.OffsetsSuffix, layout.TimesSuffix} {
		b, err := files.Read(t, p.Folder.Disk(), layout.SegmentName(p.Folder.HeldPath(), s.Base, suffix))
		if err != nil && !errors.Is(err, disk.ErrNotExist) {
			return false, err
		}
		if rel, ok := lastIndexed(b, suffix); ok && end <= s.Base+int64(rel) && s.Base+int64(rel) < next {
			return true, nil
		}
	}
	return false, nil
}

// lastIndexed returns the relative offset of an index's last entry. Zeros are preallocated space, not an entry.
func lastIndexed(b []byte, suffix string) (rel int32, ok bool) {
	if n := len(b) / index.OffsetEntrySize; n > 0 && suffix == layout.OffsetsSuffix {
		e := index.OffsetAt(b, n-1)
		return e.Rel, e != index.Offset{}
	}
	if n := len(b) / index.TimeEntrySize; n > 0 && suffix == layout.TimesSuffix {
		e := index.TimeAt(b, n-1)
		return e.Rel, e.Timestamp > 0
	}
	return 0, false
}

// summaryOfSize returns the stored summary of a segment, and whether the .log still has the size recorded
// there.
func (p *loading) summaryOfSize(s *segment.Segment) (segment.Summary, bool) {
	m, ok := p.summaries[s.Base]
	return m, ok && m.Bytes == s.Size() && !p.endsEarly(s, m.End)
}

// summarizedAfter returns the base offsets of the segments that the summaries list between segments i and i+1.
// The argument "end" is the offset after segment i's last batch. The second result is true if the listed
// segments fill the whole gap, and the last of them has the expected leader epoch.
func (p *loading) summarizedAfter(i int, end int64) (bases []int64, all bool) {
	next := p.Segments[i+1].Base
	m, ok := p.summaryOfSize(p.Segments[i])
	for ok = ok && m.End >= end; ok && m.End < next; {
		if m, ok = p.summaries[m.End]; m.End <= m.Base || m.End > next {
			return bases, false
		}
		if m.Bytes > 0 {
			bases = append(bases, m.Base)
		}
	}
	return bases, ok && len(bases) > 0 && m.Epoch == p.Epochs.EpochFor(next-1)
}

// summariesOutdated reports whether any durable segment differs from its summary or has none. In that case
// Kafka may have run on the log, and its cleaner may have removed segments that the summaries still list.
func (p *loading) summariesOutdated() bool {
	for i, s := range p.Segments[:len(p.Segments)-1] {
		if _, ok := p.summaryOfSize(s); !ok && p.durable(i) && s.Size() > 0 {
			return true
		}
	}
	return false
}

// showsCompaction reports whether the log has traces of compaction: a .swap file, or skipped offsets within a
// segment. It ignores the topic's cleanup.policy, which may have changed since a compaction.
func (p *loading) showsCompaction(t *task.T) (bool, error) {
	for i := 0; i < len(p.Segments) && !p.searched && !p.thinning; i++ {
		s := p.Segments[i]
		next := s.Base
		err := s.Walk(t, 0, s.Size(), segment.ReplayChunk, func(_ *segment.Scanner, b *segment.Batch) (bool, error) {
			_, expires := b.DeleteHorizonMs()
			p.thinning, next = b.BaseOffset > next || b.Count <= b.LastOffsetDelta || expires, b.NextOffset()
			return !p.thinning, nil
		})
		if err != nil && !errors.Is(err, segment.ErrBadBatch) {
			return false, err
		}
	}
	p.searched = true
	return p.thinning, nil
}

// removeOrphans removes the indexes that have no .log. The caller has verified that no segment is missing.
func (p *loading) removeOrphans(t *task.T) error {
	for _, base := range p.orphans {
		for _, suffix := range [...]string{layout.OffsetsSuffix, layout.TimesSuffix, layout.TxnsSuffix} {
			if _, has := p.sizeOf(base, suffix); !has {
				continue
			}
			if err := p.Folder.Disk().Remove(t, layout.SegmentName(p.Folder.HeldPath(), base, suffix)); err != nil {
				return err
			}
		}
	}
	return nil
}
