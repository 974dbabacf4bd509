package producer

import "fmt"

// A producer that the log does not know may have expired, so it can continue at any sequence. But a batch
// above sequence 0 may also have overtaken an earlier one, which was refused or sent to another broker, and
// which could then never be appended (KAFKA-15591). Clients retry their oldest batch first. So a leader
// refuses each such batch once, and accepts the retry of the lowest.

// refusalsMax bounds the producers whose refusals one log remembers.
const refusalsMax = 1 << 14

// refusal is the range of a producer's first sequences that were refused and are not yet appended.
type refusal struct {
	leaderEpoch     int32
	epoch           int16
	lowest, highest int32
	gaps            gaps
}

// NoteRefused remembers a batch that the client will retry. It reports whether the batch is in the range of the earlier
// refusals.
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

// CheckFirst checks a batch that has no known predecessor. Without askRetry, it rejects the batch only if an
// earlier one was refused. The error is ErrUnconfirmed or ErrOutOfOrder.
func (s *State) CheckFirst(a *Append, leaderEpoch int32, askRetry bool) error {
	again := s.NoteRefused(a, leaderEpoch) // Apply clears the refusal if the batch is accepted
	switch lowest := s.refusals[a.ProducerID].lowest; {
	case a.FirstSeq <= 0:
	case askRetry && !again && lowest != 0:
		return fmt.Errorf("%w: producer %d begins at sequence %d; retry its oldest batch", ErrUnconfirmed, a.ProducerID, a.FirstSeq)
	case a.FirstSeq != lowest:
		return fmt.Errorf("%w: producer %d: sequence %d before the refused %d", ErrOutOfOrder, a.ProducerID, a.FirstSeq, lowest)
	}
	return nil
}

// MayFollowCompacted reports whether a batch is ahead of a producer whose last timestamp is at or before
// idleMs. Another replica may have expired it, and compacted its last batches before this one copied them.
// That is ruled out if this replica has applied every offset since, however old the client's timestamps are.
func (s *State) MayFollowCompacted(a *Append, idleMs int64) bool {
	e := s.entries[a.ProducerID]
	return e != nil && e.span != s.span && e.TxnFirstOffset == None && e.LastTimestamp <= idleMs &&
		(a.Epoch > e.Epoch || e.n == 0 || precedes(e.LastSeq(), a.FirstSeq))
}
