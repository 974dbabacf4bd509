package store

import (
	"fmt"
	"slices"

	"seedlog/checker"
	"seedlog/checker/logfile"
)

// CheckSealed checks I16 for derived files, after a crash and before recovery. Segments that end at or below
// the recovery point must be durable: their indexes match a rebuild, and a producer snapshot at their end is
// intact if it exists. A segment below the log start may lack files, because a power loss can undo part of its
// deletion.
func (p *Partition) CheckSealed(recoveryPoint int64, o Options) checker.Verdict {
	var found, v checker.Verdict
	unindexed := false
	for i := 0; i+1 < len(p.Segments) && p.Segments[i+1].Base <= recoveryPoint; i++ {
		switch {
		case p.Segments[i+1].Base <= o.LogStartOffset:
		case slices.Contains(o.Unindexed, p.Stored().Segments[i].Base):
			unindexed = true
		default:
			p.Stored().checkIndex(&found, i, o)
			p.Stored().checkTimeIndex(&found, i)
		}
		if s := p.Segments[i+1].Base; slices.Contains(p.BadSnapshots, s) {
			found.Failf(checker.RecoveryKeepsPrefix, fmt.Sprintf("%s/%020d.snapshot", p.Name, s), "is damaged")
		}
	}
	v.Add(&found.Tally)
	if unindexed {
		v.Excuse(checker.DurableFiles, checker.ChangedFiles)
	}
	for _, x := range found.Violations {
		v.Failf(checker.RecoveryKeepsPrefix, x.Where, "a crash damaged data below the recovery point %d: %s", recoveryPoint, x.Text)
	}
	return v
}

// CheckTail checks that recovery removed the torn tail that the crash left (I16). The argument is the
// recovered partition, which may already hold newer batches.
func (r Recovered) CheckTail(after *Partition) checker.Verdict {
	var v checker.Verdict
	if r.Corrupt != "" || len(after.Segments) == 0 {
		return v
	}
	i := slices.IndexFunc(r.before.Segments, func(s Segment) bool { return s.Why != "" })
	j := len(after.Segments) - 1
	if i < 0 || after.Segments[j].Base != r.before.Segments[i].Base {
		return v
	}
	old := &r.before.Segments[i]
	now := &after.Segments[j]
	if now.End == old.End && int64(len(now.Log)) > now.End && string(now.Log[now.End:]) == string(old.Log[old.End:]) {
		v.Failf(checker.RecoveryKeepsPrefix, after.Name, "the torn tail of %d bytes at position %d was not truncated: %s",
			int64(len(now.Log))-now.End, now.End, old.Why)
	}
	return v
}

// CheckUntouched checks that recovery has not truncated or deleted any part of a log that is damaged below its
// recovery point (I16 in docs/internals/invariants.md). The argument is the partition after recovery.
func (r Recovered) CheckUntouched(after *Partition) checker.Verdict {
	var v checker.Verdict
	for i := range r.before.Segments {
		s := &r.before.Segments[i]
		j := slices.IndexFunc(after.Segments, func(a Segment) bool { return a.Base == s.Base })
		if j < 0 {
			v.Failf(checker.RecoveryKeepsPrefix, after.Name, "%s; segment %d was removed", r.Corrupt, s.Base)
		} else if len(after.Segments[j].Log) < len(s.Log) {
			v.Failf(checker.RecoveryKeepsPrefix, after.Name, "%s; segment %d was truncated from %d to %d bytes",
				r.Corrupt, s.Base, len(s.Log), len(after.Segments[j].Log))
		}
	}
	return v
}

// checkSizes checks that no segment is larger than segment.bytes.
func (p *Partition) checkSizes(v *checker.Verdict, o Options) {
	for i := range p.Segments {
		if slices.ContainsFunc(p.Segments[i].Batches, func(b logfile.Batch) bool { return hasHorizon(&b) }) {
			continue // Compaction may have enlarged the segment: a delete horizon makes a batch's timestamp deltas take more bytes.
		}
		if n := int64(len(p.Segments[i].Log)); o.SegmentBytes > 0 && n > o.SegmentBytes {
			where := fmt.Sprintf("%s/%020d.log", p.Name, p.Segments[i].Base)
			v.Failf(checker.SegmentsRoll, where, "has %d bytes, more than segment.bytes (%d)", n, o.SegmentBytes)
		}
	}
}

// ScanFile parses a file of batches, such as a metadata snapshot. It returns why the file is invalid, or "".
func ScanFile(b []byte) (why string) {
	_, _, why = logfile.Scan(b)
	return why
}
