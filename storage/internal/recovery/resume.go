package recovery

import (
	"math"

	"seedlog/clock/task"
	"seedlog/storage/internal/folder"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/segment"
	"seedlog/storage/producer"
)

// resumption is the state of a recovery that begins at a segment point: a stored position inside a segment, up
// to which the log is durable (see [folder.SegmentPoint]).
type resumption struct {
	inner    *folder.SegmentPoint // the segment point, or nil if it is absent or does not match the log
	pointEnd int64                // the end offset in the segment point, even if that does not match the log
	raised   bool                 // the segment point has raised the recovery point
	resumed  *segment.Segment     // the segment whose verification began at the segment point, or nil
}

// readSegmentPoint reads the segment point and, after a crash, raises the recovery point to that position. A
// segment point that does not match the log's batches is deleted. Otherwise later appends could happen to
// match the stale point, and the next recovery would take them for durable.
func (p *loading) readSegmentPoint(t *task.T) error {
	if _, exists := p.sizes[layout.SegmentPointFile]; !exists {
		return nil
	}
	point, ok, err := p.Folder.ReadSegmentPoint(t)
	if ok {
		p.pointEnd = point.End
		ok, err = p.fits(t, &point.Prefix)
	}
	if err != nil {
		return err
	}
	if !ok {
		return p.Folder.WithdrawSegmentPoint(t, math.MaxInt64)
	}
	// Stay one below point.End. If the segment rolled there, a recovery point of point.End would make recovery
	// trust the segment's indexes, which may not have been synced.
	if p.inner = &point; !p.Clean && point.End-1 > p.Point {
		p.Point, p.raised = point.End-1, true
	}
	return nil
}

// fits reports whether a segment of the log still begins with the batches that x describes. Other software,
// such as Kafka, may have changed the log since x was stored.
func (p *loading) fits(t *task.T, x *segment.Prefix) (bool, error) {
	i := segment.Floor(p.Segments, x.Base)
	if i < 0 || p.Segments[i].Base != x.Base || p.Segments[i].Size() < x.Bytes || p.noEpochs {
		return false, nil
	}
	if x.End > p.Start && p.Epochs.EpochFor(x.End-1) != x.Epoch {
		return false, nil
	}
	crc, err := p.Segments[i].TailCRC(t, x.Bytes)
	if segment.IsDamage(err) {
		return false, nil
	}
	return crc == x.TailCRC, err
}

// resume returns the byte position at which to start verifying segment s. If the segment point lies in s and
// matches the indexes of s, verification starts at the segment point. Otherwise it starts at 0.
func (p *loading) resume(t *task.T, s *segment.Segment) (pos int64, err error) {
	if p.inner == nil || p.inner.Base != s.Base || p.inferred {
		return 0, nil
	}
	if ok, err := s.ResumeIndexing(t, &p.inner.Prefix); !ok {
		return 0, err
	}
	p.resumed, p.End = s, p.inner.End
	p.startConfirmed = p.startConfirmed || s.Base < p.Start && p.Start <= p.End && p.Epochs.EpochFor(p.End-1) == p.inner.Epoch
	// The producer state stored with the segment point omits the transactions that ended below the high watermark
	// of that time. It is therefore valid only if the log's high watermark is at least as high.
	p.Committed = max(p.Committed, p.inner.HighWatermark)
	return p.inner.Bytes, nil
}

// loadProducers restores the producer state at the log's end.
func (p *loading) loadProducers(t *task.T) (*producer.State, error) {
	if p.resumed != nil && p.Segments[0].Base <= p.resumed.Base {
		return p.Folder.ResumeProducers(t, p.Segments, p.inner, p.End)
	}
	return p.Folder.LoadProducers(t, p.Segments, p.End, max(p.HighWatermark, p.Start, p.Segments[0].Base))
}

// uncovered returns how many bytes of the active segment no segment point covers. A recovery after a crash
// would have to verify those bytes.
func (p *loading) uncovered() int64 {
	s := p.Segments[len(p.Segments)-1]
	if p.inner != nil && p.inner.Base == s.Base && (p.Clean || p.resumed == s) {
		return s.Size() - p.inner.Bytes
	}
	return s.Size()
}

// undamaged reports whether only the last segment had to be verified, and verification left the log unchanged.
func (p *loading) undamaged() bool {
	return !p.cut && !p.rescanned && !p.epochsStale && len(p.txnsLost) == 1
}
