package store

import (
	"slices"

	"seedlog/checker"
	"seedlog/checker/internal/lifetime"
	"seedlog/checker/logfile"
)

// Policy holds a topic's retention and compaction settings.
type Policy struct {
	Compact, Delete, Exact                bool
	RetentionMs, RetentionBytes           int64 // negative for no limit
	DeleteRetentionMs, MinCompactionLagMs int64
}

// CheckRetention checks I24 for a log start offset that is about to move: for each record in [from, to), one
// of the policies must allow its deletion. A topic's settings can change, so policies lists every version that
// the broker may have used. latestMs is the latest time that the broker's clock has shown.
func (p *Partition) CheckRetention(from, to int64, policies []Policy, latestMs int64) (v checker.Verdict) {
	// Retention normally deletes whole segments, so `to` should be a segment's base offset. Do not require that in
	// the compacted part of the log, where segments may have been merged since retention chose the offset.
	whole := to < p.archive.End() || slices.ContainsFunc(p.Segments, func(s Segment) bool { return s.Base == to })
	log := lifetime.NewLog()
	for _, x := range policies {
		if x.Delete && (whole || x.Exact) {
			log.Topic.Limit(lifetime.Retention{Age: x.RetentionMs, Bytes: x.RetentionBytes})
		}
	}

	p.Stored().Batches(func(b *logfile.Batch) {
		if b.Last < from || b.Base >= to || !v.OK() {
			return
		}
		left := p.bytesAbove(b.Last)
		records, _ := b.Records()
		for _, r := range records {
			expired := log.DeletableAt(&lifetime.Record{Offset: r.Offset, Timestamp: r.Timestamp, BytesAfter: left}) < latestMs
			if r.Offset >= from && r.Offset < to && !expired {
				v.Failf(checker.ValidLogStart, p.Name,
					"the log start offset moves from %d to %d, but retention must keep offset %d, which is %d ms old and followed by %d bytes; policies: %+v",
					from, to, r.Offset, latestMs-r.Timestamp, left, policies)
				return
			}
		}
	})
	return v
}

// bytesAbove is the size of the batches above an offset, before or after compaction, whichever is more.
func (p *Partition) bytesAbove(offset int64) (most int64) {
	for _, version := range []*Partition{p, p.Stored()} {
		size := int64(0)
		version.Batches(func(b *logfile.Batch) {
			if b.Base > offset {
				size += b.Size()
			}
		})
		most = max(most, size)
	}
	return most
}

// CheckRetained checks that retention has nothing left to delete at nowMs (I24). Call it only if the log has
// been fully committed and idle for one retention check interval before nowMs.
func (p *Partition) CheckRetained(x Policy, nowMs int64) (v checker.Verdict) {
	p = p.Stored()
	first := slices.IndexFunc(p.Segments, func(s Segment) bool { return !isOffsetGap(s) }) // a gap goes with the records after it
	if !x.Delete || first < 0 || len(p.Segments[first].Batches) == 0 {
		return v
	}
	oldest := p.Segments[first].Batches
	newest := int64(-1)
	for _, b := range oldest {
		newest = max(newest, b.MaxTs)
	}
	left := p.bytesAbove(oldest[len(oldest)-1].Last)
	tooLarge := x.RetentionBytes >= 0 && left >= x.RetentionBytes
	tooOld := x.RetentionMs >= 0 && nowMs-newest > x.RetentionMs
	if tooLarge || tooOld {
		v.Failf(checker.ValidLogStart, p.Name, "segment %d is %d ms old and followed by %d bytes, but retention did not delete it; policy: %+v",
			p.Segments[first].Base, nowMs-newest, left, x)
	}
	return v
}

// isOffsetGap reports whether a segment has only empty batches and markers, all without timestamps.
func isOffsetGap(s Segment) bool {
	for _, b := range s.Batches {
		if b.MaxTs >= 0 || (b.Count > 0 && !b.IsControl()) {
			return false
		}
	}
	return len(s.Batches) > 0
}

// CheckRetainedSince is like [Partition.CheckRetained], but takes two copies of a log: `idle` is the log at
// nowMs, and p is the same log later, possibly without its first segments. The check also passes if one of
// those removed segments was not yet due for deletion at nowMs. Retention deletes only from the front, so such
// a segment rightly kept all later segments from being deleted then.
func (p *Partition) CheckRetainedSince(idle *Partition, x Policy, nowMs int64) checker.Verdict {
	left := p.Stored().Segments
	for rest := idle.Stored().Segments; len(rest) > 0 && len(left) > 0 && rest[0].Base < left[0].Base; rest = rest[1:] {
		if v := (&Partition{Segments: rest}).CheckRetained(x, nowMs); v.OK() {
			return v
		}
	}
	return p.CheckRetained(x, nowMs)
}
