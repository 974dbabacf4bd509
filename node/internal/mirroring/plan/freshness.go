package plan

import "seedlog/node/mirror"

// Freshness decides whether a gap in the source's log can hide a tombstone or transaction marker that the mirror
// needs. Without the tombstone a deleted key would survive. Without the marker, aborted records would become part
// of the producer's next transaction.
//
// The source keeps a tombstone or marker for delete.retention.ms after it has removed the records that depend on
// it. So a gap is harmless for that long after the mirror was empty, or had all of the source's records.
type Freshness struct {
	sinceMs int64
	// The source's log ended at "goal" at goalMs. Reaching that offset moves sinceMs, so a mirror that always lags
	// a little stays fresh.
	goal, goalMs int64
}

// Assume records a time at which the mirror was empty or lacked nothing.
func (f *Freshness) Assume(ms int64) { f.sinceMs = max(f.sinceMs, ms) }

// Observe records the mirror's log end, and the source's high watermark in the response to a request of time sentMs.
func (f *Freshness) Observe(end, sourceEnd, sentMs int64) {
	if end >= f.goal {
		f.Assume(f.goalMs)
		f.goal, f.goalMs = sourceEnd, sentMs
	}
	if end >= sourceEnd {
		f.Assume(sentMs)
	}
}

// CheckGap returns nil if the mirror may copy across a gap. The argument "allowed" is mirror.outdated.allow, and
// inTransaction says whether the mirror's log ends with an open transaction.
func (f *Freshness) CheckGap(nowMs, deleteRetentionMs int64, allowed, inTransaction bool) *Failure {
	const cause = "the source has compacted records that the mirror has lacked for more than delete.retention.ms"
	switch {
	case nowMs-f.sinceMs <= deleteRetentionMs:
		return nil
	case inTransaction:
		return Failf(mirror.Outdated, cause+", so the marker of an open transaction may be gone")
	case allowed:
		return nil
	}
	return Failf(mirror.Outdated, cause+", so tombstones may be gone")
}
