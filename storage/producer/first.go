package producer

import (
	"fmt"
	"iter"
)

// This file judges the first batch of an unknown producer. The overview of retries is in doc.go.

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

// anyLeader is the leader epoch of a refusal that holds until this replica next leads; see NoteTruncated.
const anyLeader = -2

func (r refusal) holdsFor(a *Append, leaderEpoch int32) bool {
	return (r.leaderEpoch == leaderEpoch || r.leaderEpoch == anyLeader) && r.epoch == a.Epoch
}

// NoteTruncated counts as refused the batches of the producers that s has lost in a truncation of old. If the replica
// leads again before their producer has got the errors, its next batch would overtake them.
func (s *State) NoteTruncated(old *State) { s.noteLost(old.refusals, old.entries.all()) }

// noteLost is NoteTruncated, given the refusals and the entries from before the truncation.
func (s *State) noteLost(refusals map[int64]refusal, entries iter.Seq[*Entry]) {
	lost := map[int64]refusal{}
	for id, r := range refusals { //order: each is copied by itself
		if r.leaderEpoch == anyLeader && s.entries.get(id) == nil {
			lost[id] = r
		}
	}

	for e := range entries {
		id := e.ProducerID
		first := e.batches[0]
		allTruncated := e.n > 0 && first.LastSeq >= 0 && first.LastOffset >= s.end
		if s.entries.get(id) == nil && allTruncated {
			lost[id] = refusal{leaderEpoch: anyLeader, epoch: e.Epoch, lowest: first.FirstSeq(), highest: first.FirstSeq()}
		}
	}

	if len(lost) > 0 && len(lost) <= refusalsMax {
		s.refusals = lost
	}
}

// NoteRefused records that the batch was refused, and that the client will retry it. It reports whether
// a.FirstSeq lies within the range of sequences already refused for this producer.
func (s *State) NoteRefused(a *Append, leaderEpoch int32) (again bool) {
	r, ok := s.refusals[a.ProducerID]
	switch {
	case !ok || !r.holdsFor(a, leaderEpoch):
		r = refusal{leaderEpoch: leaderEpoch, epoch: a.Epoch, lowest: a.FirstSeq, highest: a.FirstSeq}
	case precedes(a.FirstSeq, r.lowest):
		r.lowest = a.FirstSeq
	case precedes(r.highest, a.FirstSeq):
		r.highest = a.FirstSeq
	default:
		again = true
	}

	r.leaderEpoch = leaderEpoch
	if precedes(a.FirstSeq, r.gaps.lowest) {
		r.gaps = gaps{}
	}

	if s.refusals == nil || (!ok && len(s.refusals) >= refusalsMax) {
		s.refusals = map[int64]refusal{}
	}
	s.refusals[a.ProducerID] = r
	return again
}

// CheckFirst checks a batch whose predecessor in sequence is unknown to the log. It accepts the batch unless
// NoteRefused has recorded an earlier one, which it would overtake. It then returns ErrOutOfOrder, or
// ErrUnconfirmed if askRetry is set. If the client answers ErrUnconfirmed by sending the same batch again, with no
// earlier batch in between, it has given the earlier batch up, and CheckFirst accepts this one.
func (s *State) CheckFirst(a *Append, leaderEpoch int32, askRetry bool) error {
	r, refused := s.refusals[a.ProducerID]
	overtakesRefused := refused && r.holdsFor(a, leaderEpoch) && precedes(r.lowest, a.FirstSeq)
	switch {
	// Without a recorded refusal, any sequence is accepted. It may come from a producer that has expired, and an error
	// would make KafkaJS reuse the sequences of its other batches, whose new records would then be lost.
	case !overtakesRefused || a.FirstSeq <= 0:
	case !askRetry:
		return fmt.Errorf("%w: producer %d: sequence %d before the refused %d", ErrOutOfOrder, a.ProducerID, a.FirstSeq, r.lowest)
	// The client must get the chance to retry the refused batch first. Once this batch is stored, the earlier one can
	// never be.
	case s.deferOnce(a, leaderEpoch):
		return fmt.Errorf("%w: producer %d: sequence %d follows the refused %d; retry the oldest batch", ErrUnconfirmed, a.ProducerID, a.FirstSeq, r.lowest)
	}

	s.NoteRefused(a, leaderEpoch) // a full disk may still refuse the batch; otherwise Apply clears this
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
	e := s.entries.get(a.ProducerID)
	if e == nil {
		return false
	}

	// A replica that has applied every offset since the producer's last batch has missed none of its batches. The gap
	// is then real, however old the timestamps are, and accepting it would lose the skipped records.
	skippedOffsets := e.span != s.span
	mayHaveExpired := e.TxnFirstOffset == None && e.LastTimestamp <= idleMs
	isLater := a.Epoch > e.Epoch || e.n == 0 || precedes(e.LastSeq(), a.FirstSeq)
	return skippedOffsets && mayHaveExpired && isLater
}
