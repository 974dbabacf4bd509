package decision

import (
	"math/bits"

	"seedlog/storage/epoch"
)

// Jump describes a batch above the recovery point that does not begin where the previous one ends. The CRC does not
// cover the base offset. If damage raised it and went unnoticed, the replica would never fetch the skipped records.
type Jump struct {
	Expected  int64 // the offset after the previous batch
	Base, End int64 // the batch's offsets
	Next      int64 // the base offset of the following batch, or -1 if that is unknown
	Again     bool  // it is not the log's first jump
}

// Accepts reports whether compaction explains a jump.
func (p *Plan) Accepts(j Jump) bool {
	switch {
	case j.Next >= j.End:
		return true
	case j.Next == j.Expected+j.End-j.Base:
		return false // the batch would fit exactly between its neighbors, so its base offset is damaged
	}
	// Seedlog marks a log that may have gaps with the file layout.GapMarker, but Kafka and earlier Seedlog
	// releases do not. So a gap is also plausible without the marker, in two cases. Either one of those programs
	// wrote this log, and the log is compacted. Or the log already has an earlier gap, and the present gap cannot
	// be the result of one flipped bit in the base offset.
	otherWriter := !p.Traces.Summarized() && !p.Traces.Claimed
	compacted := p.Compact || p.Cleaned > 0
	anotherGap := j.Again && !oneBitApart(j.Base, j.Expected)
	unmarked := (otherWriter && compacted) || anotherGap
	lastCommitted := j.Next <= j.Expected && j.End <= p.HighWatermark
	return p.Traces.GapMarker || unmarked || lastCommitted
}

// RaisedByOne reports whether damage has raised the offset of the log's last durable batch by one. Such a batch has the
// recovery point as its last offset, which is also usual for an intact one. So only the unexplained gap shows the damage,
// and only if the writer of the log marks its gaps.
func (p *Plan) RaisedByOne(j Jump) bool {
	marksGaps := p.Traces.Summarized() || p.Traces.Claimed
	return j.Base == j.Expected+1 && j.End == p.Point+1 && p.Point > p.Start && marksGaps && !p.Accepts(j)
}

// CheckpointIsOld reports whether to trust a batch's leader epoch ("found") over the different epoch that the
// leader epoch checkpoint has for its offset ("listed"). A crash cannot cause the difference, because an epoch
// is checkpointed before its first batch is written. So either the batch is damaged or the checkpoint is an
// old copy.
//
// The batch is trusted if the following batch's epoch ("next") agrees with it. If that epoch is unknown, the
// batch is trusted if found == listed+1 and no single flipped bit explains the difference.
func CheckpointIsOld(listed, found, next int32) bool {
	plausibleSuccessor := found == listed+1 && !oneBitApart(int64(found), int64(listed))
	return next == found || (next == epoch.None && plausibleSuccessor)
}

func oneBitApart(a, b int64) bool { return bits.OnesCount64(uint64(a^b)) == 1 }
