package queue

import (
	"bytes"
	"math"
	"slices"

	"seedlog/checker"
)

// judge checks a share group's history for one partition.
type judge struct {
	*History
	*Partition
	checker.Verdict
	acks map[int64][]*Ack // the acknowledgements of each offset
}

// Check verifies the deliveries and acknowledgements of each partition in the history, and returns the
// violations.
func (h *History) Check() (v checker.Verdict) {
	var judges []*judge
	for _, p := range h.Partitions {
		j := &judge{History: h, Partition: p, acks: map[int64][]*Ack{}}
		for _, a := range p.Acks {
			j.acks[a.Offset] = append(j.acks[a.Offset], a)
		}
		judges = append(judges, j)
	}
	for _, j := range judges {
		newest := int32(-1)
		for i, g := range j.Grants {
			newest = max(newest, g.Epoch)
			j.checkLocks(g, j.Grants[:i])
			j.checkAlone(g, judges)
			j.checkReturns(g, g.Epoch < newest)
		}
		j.checkFinished()
		v.Merge(j.Verdict)
	}
	return v
}

// holds reports whether g's member certainly still held its acquisition lock on offset at the time of the
// later grant: the member had not given the lock up, and the lock cannot have timed out.
func (j *judge) holds(g *Grant, offset int64, later *Grant) bool {
	lock := j.LockDuration / 10 * 9 // rely on only 90% of the lock duration, to allow for clock drift
	until := g.Requested + lock
	for _, a := range j.acks[offset] {
		switch {
		case a.Member != g.Member || a.Sent.Event < g.Event || a.Sent.Event > later.Event:
		case a.Kind != Renew:
			return false
		case a.Confirmed != 0 && a.Sent.Time+lock/10 < until && a.Confirmed < later.Event:
			until = a.Sent.Time + lock
		}
	}
	return later.Time < until
}

// checkLocks checks the grant g against the earlier ones (invariant I44). Within a leader epoch, only one
// member at a time may hold a record's lock. Also, no granted batch may begin MaxLocks or more offsets after a
// record that is still locked.
func (j *judge) checkLocks(g *Grant, earlier []*Grant) {
	j.Count(checker.ShareLocks, 1)
	for _, e := range earlier {
		if e.Epoch != g.Epoch || e.Session == 0 || j.Alive[e.Session] < g.Event {
			continue
		}
		for _, offset := range e.Offsets {
			twice := g.has(offset)
			beyond := g.Session != 0 && g.LastBatch-offset >= j.MaxLocks
			if (!twice && !beyond) || !j.holds(e, offset, g) {
				continue
			}
			if j.mayHaveLostLocks(e, g) && j.Excuse(checker.ShareLocks, checker.LossWindow) {
				return
			}
			j.Failf(checker.OneHolderPerRecord, j.Name, "%s acquires offsets %d to %d while %s holds offset %d; the limit is %d locks",
				g.Member, g.First, g.Last, e.Member, offset, j.MaxLocks)
			return
		}
	}
}

// checkReturns checks that the grant g does not undo a confirmed acknowledgement, and that its delivery count
// is within the limit (invariant I45).
func (j *judge) checkReturns(g *Grant, deposed bool) {
	j.Count(checker.ShareDeliveries, 1)
	if g.Count < 1 || g.Count > j.DeliveryLimit {
		j.Failf(checker.ShareAcksHold, j.Name, "offset %d has delivery count %d; the limit is %d", g.First, g.Count, j.DeliveryLimit)
	}
	if i := slices.IndexFunc(g.Offsets, func(o int64) bool { return j.Markers[o].Abort }); i >= 0 && j.ReadCommitted {
		if !j.mayBeRewritten(g.Offsets[i]) || !j.Excuse(checker.ShareDeliveries, checker.LostRecords) {
			j.Failf(checker.ReadCommittedExact, j.Name, "%s acquires the aborted offset %d", g.Member, g.Offsets[i])
		}
	}
	for _, a := range j.Acks {
		undone := a.Kind == Accept || a.Kind == Reject || (a.Kind == Release && g.Count <= a.Count)
		switch {
		case !undone || a.Confirmed == 0 || a.Confirmed > g.Event || a.Offset < g.First || a.Offset > g.Last:
			continue
		case deposed:
			j.Excuse(checker.ShareDeliveries, checker.ReplacedLeader)
		case j.mayHaveLost(a, g):
			j.Excuse(checker.ShareDeliveries, checker.LossWindow)
		default:
			j.Failf(checker.ShareAcksHold, j.Name, "%s acquires offset %d with count %d, after %s's acknowledgement of type %d for count %d was confirmed",
				g.Member, a.Offset, g.Count, a.Member, a.Kind, a.Count)
		}
		return
	}
}

// firstGranted is the event of an offset's first delivery, or 0.
func (j *judge) firstGranted(offset int64) int64 {
	if i := slices.IndexFunc(j.Grants, func(g *Grant) bool { return g.has(offset) }); i >= 0 {
		return j.Grants[i].Event
	}
	return 0
}

func (g *Grant) has(offset int64) bool { return g.First <= offset && offset <= g.Last }

// grantOf returns the grant that an acknowledgement is for, or nil.
func (j *judge) grantOf(a *Ack) *Grant {
	for _, g := range slices.Backward(j.Grants) {
		if g.Session != 0 && g.Member == a.Member && g.Event < a.Sent.Event && g.has(a.Offset) {
			return g
		}
	}
	return nil
}

// mayHaveLost reports whether one of j.StateLosses may have undone the acknowledgement before the later grant.
// The loss may have removed the share state that recorded the acknowledgement. Or it may have removed a newer
// leader epoch, so that a stale leader was not fenced and could confirm the acknowledgement.
func (j *judge) mayHaveLost(a *Ack, later *Grant) bool {
	if j.StateLosses.Overlap(j.firstGranted(a.Offset), a.Confirmed) {
		return true
	}
	own := j.grantOf(a)
	return own != nil && own.Epoch < later.Epoch && slices.ContainsFunc(j.Grants, func(g *Grant) bool {
		return g.Epoch > own.Epoch && g.Event < a.Confirmed && j.StateLosses.Overlap(0, a.Confirmed)
	})
}

// mayHaveLostLocks reports whether, between the grants `held` and `later`, the leader may have read share
// state that one of j.StateLosses had rolled back. That is possible only until the leader's first write after
// the loss, because that write stores the leader's start offset again.
func (j *judge) mayHaveLostLocks(held, later *Grant) bool {
	return slices.ContainsFunc(j.StateLosses, func(l checker.Loss) bool {
		return l.First <= later.Event && !slices.ContainsFunc(j.Acks, func(a *Ack) bool {
			if a.Kind != Accept || a.Confirmed == 0 || a.Confirmed > held.Event || j.firstGranted(a.Offset) <= l.Last {
				return false
			}
			own := j.grantOf(a)
			return own != nil && own.Epoch == held.Epoch
		})
	})
}

// mayBeRewritten reports whether a record's offset, or the offset of its transaction marker, may have been
// reused after a permitted loss.
func (j *judge) mayBeRewritten(offset int64) bool {
	return slices.ContainsFunc(j.Losses, func(l checker.Loss) bool { return l.Offset <= max(offset, j.Markers[offset].Offset) })
}

// mayBeBack reports whether the record at offset may have reappeared: one replica compacted it away, and the
// partition then lost the newer record with the same key.
func (j *judge) mayBeBack(offset int64) bool {
	return len(j.Losses) > 0 && j.Compacted != nil && j.Compacted(offset)
}

func (j *judge) sent(offset int64, kind Kind) bool {
	return slices.ContainsFunc(j.acks[offset], func(a *Ack) bool { return a.Kind == kind })
}

// checkFinished checks that the group's start offset has passed only records that were accepted or written to
// the dead-letter topic (invariant I46). A record in the dead-letter topic must have been rejected or have
// reached the delivery limit.
func (j *judge) checkFinished() {
	letters := map[int64]DeadLetter{}
	for _, d := range j.DeadLetters {
		letters[d.Offset] = d
		if d.Count != j.DeliveryLimit && !j.sent(d.Offset, Reject) {
			j.Failf(checker.ShareRecordsDelivered, j.Name, "offset %d has a dead letter after only %d deliveries, although no member rejected it",
				d.Offset, d.Count)
		}
	}
	for _, r := range j.Records {
		if r.Offset < j.Deleted || r.Offset >= j.Finished || (j.ReadCommitted && j.Markers[r.Offset].Abort) {
			continue
		}
		j.Count(checker.ShareRecords, 1)
		d, dead := letters[r.Offset]
		switch {
		case dead && (!j.CopiesRecords || bytes.Equal(d.Value, r.Value)), !dead && j.sent(r.Offset, Accept):
		case dead && d.Value == nil && j.Oversized[r.Offset]:
		case j.mayBeRewritten(r.Offset), !dead && j.mayBeBack(r.Offset), !dead && j.LetterLosses.Overlap(j.firstGranted(r.Offset), math.MaxInt64):
			j.Excuse(checker.ShareRecords, checker.LostRecords)
		case dead:
			j.Failf(checker.ShareRecordsDelivered, j.Name, "the dead letter of offset %d differs from its record in value", r.Offset)
		default:
			j.Failf(checker.ShareRecordsDelivered, j.Name, "the start offset %d has passed offset %d, which was not accepted and has no dead letter",
				j.Finished, r.Offset)
			return
		}
	}
}
