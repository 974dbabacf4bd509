package transaction

import (
	"math"
	"slices"

	"seedlog/checker"
)

// Excused reports whether a permitted loss ([checker.Loss]) may have changed the outcome of the transaction
// that wrote value. There are two cases:
//
//   - Its coordinator, or a partition that it wrote to, lost records that were committed between its start
//     and the first acknowledged write of the next transaction with the same transactional id.
//   - Its coordinator lost records earlier, and so gave it a producer epoch that was already used.
func (h *History) Excused(value string) bool { return h.affectedByLoss(h.writers[value]) }

// CheckBeforeLoss checks the transactions and polls that have ended so far. Call it right before a fault that
// may lose records, with the uncompacted (data) and compacted (tables) logs that can be read. [History.Check]
// later counts these operations as checked, even if the loss keeps it from checking them again.
func (h *History) CheckBeforeLoss(data, tables []Log) []checker.Violation {
	markers := lastMarkers(slices.Concat(data, tables))
	j := h.newJudge(func(x *Txn) bool {
		return x.wrote == 0 || h.affectedByLoss(x) || slices.ContainsFunc(x.Writes, func(w *Write) bool {
			return (w.Offset < 0 && !h.hasSuccessor(x)) || w.Offset >= markers[producerIn{w.Log, x.ProducerID}]
		})
	})
	for _, log := range data {
		j.replay(log)
	}
	for _, x := range h.txns {
		j.checkAtomic(x)
		x.judged = x.judged || !j.excused[x]
	}
	if h.judgedPolls == nil {
		h.judgedPolls = map[int]bool{}
	}
	for i, p := range h.polls {
		if !h.judgedPolls[i] && slices.ContainsFunc(slices.Concat(data, tables), func(log Log) bool { return log.Name == p.Log }) {
			h.judgedPolls[i] = j.checkPoll(p)
		}
	}
	for _, x := range j.checkOffsets(nil) {
		x.offsetJudged = true
	}
	return j.Violations
}

// hasSuccessor reports whether a later transaction of x's client has an acknowledged write, which proves that
// x's markers were written. The mere start of a later transaction does not, because EndTxn returns before the
// markers are written.
func (h *History) hasSuccessor(x *Txn) bool {
	return slices.ContainsFunc(h.txns[x.number:], func(o *Txn) bool { return o != x && o.Producer == x.Producer && o.wrote > 0 })
}

type producerIn struct {
	log      string
	producer int64
}

// lastMarkers returns the offset of each producer's last marker in each log.
func lastMarkers(logs []Log) map[producerIn]int64 {
	offsets := map[producerIn]int64{}
	for _, log := range logs {
		for _, b := range log.Batches {
			if b.IsControl() {
				offsets[producerIn{log.Name, b.ProducerID}] = b.Base
			}
		}
	}
	return offsets
}

// OffsetMayHang reports whether a consumer offset that the transactional ID sent in a transaction may still be
// pending, neither committed nor aborted, because of a permitted data loss.
func (h *History) OffsetMayHang(id string) bool {
	return slices.ContainsFunc(h.txns, func(x *Txn) bool { return x.ID == id && h.offsetSpoiled(x) })
}

// offsetSpoiled reports whether lost records make it unknown if the consumer offset that x sent is committed,
// even when x's outcome is known.
func (h *History) offsetSpoiled(x *Txn) bool {
	_, offsets := h.coordinatorLosses(x.ID)
	return x.Consumes && (h.affectedByLoss(x) || h.overlaps(x, offsets))
}

func (h *History) affectedByLoss(x *Txn) bool {
	if x == nil {
		return false
	}
	state, _ := h.coordinatorLosses(x.ID)
	losses := slices.Clone(state)
	for _, w := range x.Writes {
		losses = append(losses, h.logLosses(w.Log)...)
	}
	return h.overlaps(x, losses) || slices.ContainsFunc(state, func(l checker.Loss) bool { return h.reusesEpoch(x, l) })
}

// overlaps reports whether the losses may include records that were written for x. x's markers may be written
// after x's last request, so the period at risk lasts until the next transaction's first write.
func (h *History) overlaps(x *Txn, losses checker.Losses) bool {
	if len(losses) == 0 {
		return false
	}
	over := int64(math.MaxInt64)
	for _, next := range h.txns[x.number+1:] {
		if next.ID == x.ID && next.wrote > 0 {
			over = min(over, next.wrote)
		}
	}
	return losses.Overlap(x.began, over)
}

// reusesEpoch reports whether x began after its coordinator lost records, and got a producer epoch that may
// already have been used. The other user may be a transaction or marker from before the loss, or another
// producer. A reused epoch does not fence that other user.
func (h *History) reusesEpoch(x *Txn, loss checker.Loss) bool {
	return x.began > loss.Last && slices.ContainsFunc(h.txns, func(o *Txn) bool {
		return o.ID == x.ID && o.ProducerID == x.ProducerID &&
			((o.began <= loss.Last && int(x.Epoch) <= int(o.Epoch)+1) || (o.Epoch == x.Epoch && o.Producer != x.Producer))
	})
}

func (h *History) logLosses(log string) checker.Losses {
	if h.LogLosses == nil {
		return nil
	}
	return h.LogLosses(log)
}

func (h *History) coordinatorLosses(id string) (state, offsets checker.Losses) {
	if h.CoordinatorLosses == nil {
		return nil, nil
	}
	return h.CoordinatorLosses(id)
}

// keptEnd returns the offset below which the records that poll p read survived all later losses, and so can be
// compared with the final log. The second result is false if no loss can have affected what p read.
func (h *History) keptEnd(p Poll) (end int64, ok bool) {
	end = p.Next
	for _, l := range h.logLosses(p.Log) {
		// Even a poll that began after the loss may have read lost records, because a follower serves its old log
		// until it learns of the new leader.
		if p.Invoke <= l.Last || p.LeaderEpoch < l.Epoch {
			end = min(end, max(p.From, l.Offset))
			ok = true
		}
	}
	return end, ok
}
