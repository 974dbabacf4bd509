package recovery

import (
	"seedlog/clock/task"
	"seedlog/storage/internal/files"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/segment"
)

// readSummaries reads the log's summaries. A summary (segment.Summary) holds the stored sizes of a durable
// segment and its indexes.
func (p *loading) readSummaries(t *task.T) error {
	if p.sizes[layout.SummariesFile] == 0 {
		return nil
	}
	b, err := files.Read(t, p.Folder.Disk(), p.Folder.HeldPath()+"/"+layout.SummariesFile)
	p.summaries = segment.ParseSummaries(b)
	return err
}

// summaryOf returns the stored summary of segment i, and whether it describes the batches that the
// segment has now.
func (p *loading) summaryOf(i int) (segment.Summary, bool) {
	s, end := p.Segments[i], p.Point // the last segment is expected to end at the recovery point, as it does after a clean shutdown
	if i+1 < len(p.Segments) {
		end = p.Segments[i+1].Base
	}
	m, ok := p.summaryOfSize(s)
	return m, ok && m.End == end && m.Epoch == p.Epochs.EpochFor(end-1)
}

// indexesIntact reports whether the index files of segment i agree with its summary. If they do, it also loads
// the segment's aborted transactions.
func (p *loading) indexesIntact(t *task.T, i int) (bool, error) {
	s := p.Segments[i]
	m, ok := p.summaryOf(i)
	if !ok {
		if m = (segment.Summary{}); s.Size() > 0 {
			return false, nil
		}
	}
	offsets, hasOffsets := p.sizeOf(s.Base, layout.OffsetsSuffix)
	times, hasTimes := p.sizeOf(s.Base, layout.TimesSuffix)
	txns, _ := p.sizeOf(s.Base, layout.TxnsSuffix)
	if !hasOffsets || !hasTimes {
		return false, nil
	}
	return s.TrustSummary(t, m, offsets, times, txns)
}

// sizeOf is the size that a segment's file had when loading began.
func (p *loading) sizeOf(base int64, suffix string) (size int64, exists bool) {
	size, exists = p.sizes[layout.FileName(base, suffix)]
	return size, exists
}

// storeSummaries stores the summaries of the sealed segments that loading has read and synced.
func (p *loading) storeSummaries(t *task.T) error {
	list := p.Folder.SummarizeSealed(p.Segments, p.unsummarized, -1)
	if _, exists := p.sizes[layout.SummariesFile]; exists || p.fresh {
		return p.Folder.StoreSummaries(t, list)
	}
	return p.Folder.CreateSummaries(t, list)
}

// distrustIndexes invalidates the index sizes in a segment's stored summary before the indexes are rewritten.
// Without this, if the node crashed before it synced the new indexes, the next startup would take their
// matching sizes as proof that they are durable.
func (p *loading) distrustIndexes(t *task.T, s *segment.Segment) error {
	m, stored := p.summaries[s.Base]
	if !stored {
		return nil
	}
	return p.Folder.DistrustSummary(t, m)
}
