package producer

import "fmt"

// A producer that the log does not know may have expired, so its first batch may have any sequence. But a
// batch with sequence 5, say, may also have overtaken the batch with sequence 0, which was refused or sent to
// another broker. Accepting 5 would make 0 out of order forever (KAFKA-15591). So a leader refuses each first
// batch above sequence 0 once. Clients retry their oldest batch first, and the leader accepts a retry unless
// it has refused a lower sequence.

// refusalsMax bounds the producers whose refusals one log remembers.
const refusalsMax = 1 << 14

// refusal holds the lowest and the highest base sequence among a producer's batches that were refused and are
// not yet appended.
type refusal struct {
	leaderEpoch     int32
	epoch           int16
	lowest, highest int32
	gaps            gaps
}

// NoteRefused records that the batch was refused, and that the client will retry it. It reports whether
// a.FirstSeq lies within the range of sequences already refused for this producer.
func (s *State) NoteRefused(a *Append, leaderEpoch int32) (again bool) {
	r, ok := s.refusals[a.ProducerID]
	switch {
	case !ok || r.leaderEpoch != leaderEpoch || r.epoch != a.Epoch:
		r = refusal{leaderEpoch: leaderEpoch, epoch: a.Epoch, lowest: a.FirstSeq, highest: a.FirstSeq}
	case precedes(a.FirstSeq, r.lowest):
		r.lowest = a.FirstSeq
	case precedes(r.highest, a.FirstSeq):
		r.highest = a.FirstSeq
	default:
		again = true
	}
	if precedes(a.FirstSeq, r.gaps.lowest) {
		r.gaps = gaps{}
	}
	if s.refusals == nil || !ok && len(s.refusals) >= refusalsMax {
		s.refusals = map[int64]refusal{}
	}
	s.refusals[a.ProducerID] = r
	return again
}

// CheckFirst checks a batch whose predecessor in sequence is unknown to the log. If askRetry is set, it
// refuses the first attempt of a batch above sequence 0, normally with ErrUnconfirmed. Regardless of askRetry,
// it returns ErrOutOfOrder for a batch that would overtake one that was refused earlier.
func (s *State) CheckFirst(a *Append, leaderEpoch int32, askRetry bool) error {
	again := s.NoteRefused(a, leaderEpoch) // record a refusal in advance; if the batch is accepted after all, Apply clears it
	switch lowest := s.refusals[a.ProducerID].lowest; {
	case a.FirstSeq <= 0:
	case askRetry && !again && lowest != 0:
		return fmt.Errorf("%w: producer %d begins at sequence %d; retry its oldest batch", ErrUnconfirmed, a.ProducerID, a.FirstSeq)
	case a.FirstSeq != lowest:
		return fmt.Errorf("%w: producer %d: sequence %d before the refused %d", ErrOutOfOrder, a.ProducerID, a.FirstSeq, lowest)
	}
	return nil
}

// MayFollowCompacted reports whether compaction may explain a sequence gap before the given batch. Another
// replica may have expired the producer, and compacted the producer's last batches away before this replica
// copied them. That requires both of the following:
//   - The producer's last known timestamp is at or before idleMs.
//   - This replica has skipped compacted offsets since the producer's last known batch.
//
// The timestamp alone is not enough, because clients choose it.
func (s *State) MayFollowCompacted(a *Append, idleMs int64) bool {
	e := s.entries[a.ProducerID]
	return e != nil && e.span != s.span && e.TxnFirstOffset == None && e.LastTimestamp <= idleMs &&
		(a.Epoch > e.Epoch || e.n == 0 || precedes(e.LastSeq(), a.FirstSeq))
}
