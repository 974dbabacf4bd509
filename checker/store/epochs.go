package store

import (
	"seedlog/checker"
	"seedlog/checker/logfile"
)

// EpochEnd is an OffsetForLeaderEpoch response. Epoch is the largest epoch at or below Asked, and End is its
// end offset.
type EpochEnd struct {
	Asked, Epoch int32
	End          int64
	// Closed means that a later epoch was known at the time of the response, so that End is final.
	Closed bool
	// Committed is a high watermark that the client had received before the request.
	Committed int64
}

// CheckEpochEnds checks OffsetForLeaderEpoch responses against the log (I12 in docs/internals/invariants.md). For each
// response, no batch below End may have an epoch later than Epoch. If Closed is set, every batch above End
// must have a later epoch. An End at or below logStart only shows where the log began, and is not checked.
func (p *Partition) CheckEpochEnds(told []EpochEnd, logStart int64) checker.Verdict {
	var v checker.Verdict
	for _, e := range told {
		if e.Epoch > e.Asked {
			v.Failf(checker.ValidEpochCache, p.Name, "OffsetForLeaderEpoch for epoch %d returned the higher epoch %d", e.Asked, e.Epoch)
		}
		if !e.Closed && e.Epoch == e.Asked && e.End < e.Committed {
			v.Failf(checker.ValidEpochCache, p.Name, "OffsetForLeaderEpoch for the latest epoch %d returned end offset %d, below the high watermark %d",
				e.Asked, e.End, e.Committed)
		}
		p.Batches(func(b *logfile.Batch) {
			switch {
			case b.Last < logStart:
			case b.Epoch > e.Epoch && b.Epoch <= e.Asked:
				v.Failf(checker.ValidEpochCache, p.Name, "OffsetForLeaderEpoch for epoch %d returned epoch %d, but batch %d-%d has epoch %d",
					e.Asked, e.Epoch, b.Base, b.Last, b.Epoch)
			case b.Epoch > e.Asked && b.Base < e.End && e.End > logStart, b.Epoch <= e.Asked && e.Closed && b.Last >= e.End:
				v.Failf(checker.ValidEpochCache, p.Name, "OffsetForLeaderEpoch for epoch %d returned end offset %d, but batch %d-%d has epoch %d",
					e.Asked, e.End, b.Base, b.Last, b.Epoch)
			}
		})
	}
	return v
}
