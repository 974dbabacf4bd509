package producer

// A pipelined batch finds a gap if the one before it was refused or went to the previous leader. The client will
// retry that one. But librdkafka answers OUT_OF_ORDER_SEQUENCE_NUMBER with a new epoch, and so sends the
// unacknowledged batches of all its partitions again as new ones, although some are stored. So a leader
// reports such a gap only when the retry shows that the client has no earlier batch.

// gaps holds the lowest and the last first sequence that found a gap, since the producer last sent an earlier batch.
type gaps struct {
	any          bool
	lowest, last int32
}

// DeferGap reports whether a batch that is out of order is to be retried instead. The leader epoch
// began at the offset epochStart.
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

// forgetRefusals drops what an appended batch settles. It may be a late copy, while later batches are still refused.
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
