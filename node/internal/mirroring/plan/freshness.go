package plan

import (
	"seedlog/node/internal/mirroring/link"
	"seedlog/node/mirror"
)

// Freshness decides whether a gap in the source's log can hide a tombstone or transaction marker that the mirror
// needs. Without the tombstone a deleted key would survive. Without the marker, aborted records would become part
// of the producer's next transaction.
//
// The source keeps a tombstone or marker for delete.retention.ms after it has removed the records that depend on
// it. So a gap is harmless for that long after the mirror was empty, or had all of the source's records.
type Freshness struct {
	Last link.CaughtUp
	// goal is the source's end offset as observed at the time next.AtMs. Once the mirror has committed up to goal,
	// Last advances to that time. Last therefore advances even if the mirror always lags a little.
	goal int64
	next link.CaughtUp
}

// Assume records a time at which the mirror was empty or lacked nothing.
func (f *Freshness) Assume(c link.CaughtUp) {
	if c.AtMs > f.Last.AtMs {
		f.Last = c
	}
}

// Observe updates f.Last from the mirror's high watermark and from the high watermark that the source had at
// the given time.
func (f *Freshness) Observe(committed, sourceEnd int64, at link.CaughtUp) {
	if committed >= f.goal {
		f.Assume(f.next)
		f.goal, f.next = sourceEnd, at
	}
	if committed >= sourceEnd {
		f.Assume(at)
	}
}

// CheckGap returns nil if the mirror may copy across a gap. The argument "allowed" is mirror.outdated.allow, and
// inTransaction says whether the mirror's log ends with an open transaction.
func (f *Freshness) CheckGap(nowMs, deleteRetentionMs int64, allowed, inTransaction bool) *Failure {
	const cause = "the source has compacted records that the mirror has lacked for more than delete.retention.ms"
	f.Last.RetentionMs = min(f.Last.RetentionMs, deleteRetentionMs)
	switch {
	case nowMs-f.Last.AtMs <= f.Last.RetentionMs:
		return nil
	case inTransaction:
		return Failf(mirror.Outdated, cause+", so the marker of an open transaction may be gone")
	case allowed:
		return nil
	}
	return Failf(mirror.Outdated, cause+", so tombstones may be gone")
}
