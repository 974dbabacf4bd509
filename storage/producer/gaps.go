package producer

// A pipelined batch has a sequence gap if its predecessor was rejected or sent to the previous leader. The
// client will retry the predecessor. But librdkafka reacts to OUT_OF_ORDER_SEQUENCE_NUMBER by bumping its
// epoch and resending the unacknowledged batches of all partitions, which duplicates those already stored. So
// a leader reports such a gap only once a retry shows that the client has no earlier batch.

// gaps holds the lowest and the most recent base sequence that were rejected for a gap. It is reset when the
// producer sends an earlier batch.
type gaps struct {
	any          bool
	lowest, last int32
}

// DeferGap reports whether the leader should answer an out-of-order batch with a retriable error instead of
// OUT_OF_ORDER_SEQUENCE_NUMBER. epochStart is the offset at which leaderEpoch began.
func (s *State) DeferGap(a *Append, leaderEpoch int32, epochStart int64) bool {
	if _, refused := s.refusals[a.ProducerID]; !refused && s.entries[a.ProducerID] != nil {
		if last, ok := s.entries[a.ProducerID].LastBatch(); ok && last.LastOffset >= epochStart {
			return false
		}
	}
	s.NoteRefused(a, leaderEpoch)
	r := s.refusals[a.ProducerID]
	switch {
	case !r.gaps.any:
		r.gaps = gaps{true, a.FirstSeq, a.FirstSeq}
	case a.FirstSeq == r.gaps.lowest || a.FirstSeq == r.gaps.last:
		return false
	}
	r.gaps.last = a.FirstSeq
	s.refusals[a.ProducerID] = r
	return true
}

// forgetRefusals updates a producer's recorded refusals after one of its batches was appended. Refusals of
// later sequences stay, because the batch may come from a delayed request.
func (s *State) forgetRefusals(a *Append) {
	r, ok := s.refusals[a.ProducerID]
	switch {
	case !ok:
	case r.epoch == a.Epoch && precedes(a.LastSeq, r.highest):
		r.lowest, r.gaps = r.highest, gaps{}
		s.refusals[a.ProducerID] = r
	default:
		delete(s.refusals, a.ProducerID)
	}
}
