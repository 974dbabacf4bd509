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
//
// As in Kafka, an epoch below all known ones ends where the first known epoch begins. If the epochs were rebuilt, that is
// the first batch that compaction has kept, so such an End also shows only where the log began.
func (p *Partition) CheckEpochEnds(told []EpochEnd, logStart int64) checker.Verdict {
	var v checker.Verdict
	firstKept := p.firstKept(logStart)
	for _, e := range told {
		if e.Epoch > e.Asked {
			v.Failf(checker.ValidEpochCache, p.Name, "OffsetForLeaderEpoch for epoch %d returned the higher epoch %d", e.Asked, e.Epoch)
		}
		if !e.Closed && e.Epoch == e.Asked && e.End < e.Committed {
			v.Failf(checker.ValidEpochCache, p.Name, "OffsetForLeaderEpoch for the latest epoch %d returned end offset %d, below the high watermark %d",
				e.Asked, e.End, e.Committed)
		}

		excused := false
		p.Batches(func(b *logfile.Batch) {
			endsLate := b.Epoch > e.Asked && max(b.Base, logStart) < e.End
			switch {
			case b.Last < logStart:
			case b.Epoch > e.Epoch && b.Epoch <= e.Asked:
				v.Failf(checker.ValidEpochCache, p.Name, "OffsetForLeaderEpoch for epoch %d returned epoch %d, but batch %d-%d has epoch %d",
					e.Asked, e.Epoch, b.Base, b.Last, b.Epoch)
			case endsLate && e.Epoch == e.Asked && e.End <= firstKept:
				excused = true
			case endsLate, b.Epoch <= e.Asked && e.Closed && b.Last >= e.End:
				v.Failf(checker.ValidEpochCache, p.Name, "OffsetForLeaderEpoch for epoch %d returned end offset %d, but batch %d-%d has epoch %d",
					e.Asked, e.End, b.Base, b.Last, b.Epoch)
			}
		})
		if excused {
			v.Excuse(checker.EpochEnds, checker.CompactedBatch)
		}
	}
	return v
}

// firstKept returns the offset after the log's first batches if compaction has dropped those, and otherwise logStart.
func (p *Partition) firstKept(logStart int64) int64 {
	// Compaction keeps the first batch of each epoch, so only a deletion can take all evidence of an epoch.
	leading := logStart > 0 && p.archive != nil
	offset := logStart
	p.Batches(func(b *logfile.Batch) {
		if !leading {
			return
		}
		e := p.archive.find(b)
		leading = e != nil && e.dropped
		if leading {
			offset = b.Last + 1
		}
	})
	return offset
}
