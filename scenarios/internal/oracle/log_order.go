package oracle

import (
	"fmt"
	"slices"

	"seedlog/checker"
	"seedlog/checker/history"
	"seedlog/checker/linear"
	"seedlog/scenarios/client"
)

// maxSearched bounds the second opinion, whose search is quadratic; runs of the simulator
// stay far below.
const maxSearched = 20_000

// secondOpinion turns a resolved history into appends and reads for the search. What is stored and
// was never acknowledged was appended by an operation without an end. The end of a log that a loss took
// is searched as a log of its own.
func secondOpinion(h *history.History, v *checker.Verdict) (all []linear.LogOp) {
	for p := range h.Logs {
		ops, answered, inFlight := logOps(h, p)
		v.Count(checker.LogOrder, answered)
		excused, why := answered, checker.LongHistory
		if h.Deleted[p] {
			why = checker.DamagedLog
		} else if len(all)+len(ops) < maxSearched {
			all, excused, why = append(all, ops...), inFlight, checker.LostRecords
		}
		for range excused {
			v.Excuse(checker.LogOrder, why)
		}
	}
	return all
}

// branch is a range of offsets that is searched as one log: the final log, or what one loss took.
type branch struct {
	name     string
	from, to int64
	ops      []linear.LogOp
}

// logOps returns the operations on one partition, and how many of them a client had an answer to.
// inFlight counts the appends among those that are left out, because a loss came before their response.
func logOps(h *history.History, p int) (ops []linear.LogOp, answered, inFlight int) {
	name := client.PartitionName(h.Partitions[p])
	cuts := slices.DeleteFunc(slices.Clone(h.Cuts), func(c history.Cut) bool { return c.Partition != p })
	final, lost := &branch{name: name, to: h.Logs[p].End}, make([]branch, len(cuts))
	for i, c := range cuts {
		lost[i] = branch{name: fmt.Sprintf("%s from offset %d, before event %d", name, c.Offset, c.At), from: c.Offset, to: c.Offset}
	}
	for i := range h.Sends {
		s := &h.Sends[i]
		if s.Partition != p || s.Outcome != history.OK || s.Offset < 0 {
			continue
		}
		answered++
		op := linear.LogOp{Client: s.Client, Invoke: int64(s.Invoke), Return: int64(s.Return), Append: true, Offset: s.Offset, Count: 1}
		takenAfter := func(at history.Stamp) int {
			return slices.IndexFunc(cuts, func(c history.Cut) bool { return c.At > at && c.Offset <= s.Offset })
		}
		// If a loss came before the response, only the log can tell that a retry stored the record again.
		k := takenAfter(s.Return)
		spansLoss := k != takenAfter(s.Invoke)
		switch {
		case k < 0 && (!spansLoss || holds(&h.Logs[p], s)):
			final.ops = append(final.ops, op)
		case k >= 0 && (!spansLoss || cuts[k].Before != nil && holds(&cuts[k].Before.Log, s)):
			lost[k].ops, lost[k].to = append(lost[k].ops, op), max(lost[k].to, s.Offset+1)
		default:
			inFlight++
		}
	}
	for _, q := range h.Polls {
		if q.Partition != p || q.HighWatermark < 0 {
			continue
		}
		answered++
		op := linear.LogOp{Client: q.Client, Invoke: int64(q.Invoke), Return: int64(q.Return), Offset: q.HighWatermark}
		for k, c := range cuts {
			if c.At > q.Invoke && c.Offset < op.Offset {
				if q.Return < c.At {
					lost[k].ops, lost[k].to = append(lost[k].ops, op), max(lost[k].to, op.Offset)
				}
				op.Offset = c.Offset
			}
		}
		final.ops = append(final.ops, op)
	}
	for i := range lost {
		ops = append(ops, lost[i].complete()...)
	}
	return append(ops, final.complete()...), answered, inFlight
}

func holds(log *history.Log, s *history.Send) bool {
	r, ok := log.At(s.Offset)
	return ok && r.Digest == s.Digest
}

// complete returns the operations with offsets that count from 0, and adds the appends that nobody
// was told of.
func (b *branch) complete() []linear.LogOp {
	ops, acked := b.ops, map[int64]bool{}
	for _, op := range ops {
		acked[op.Offset] = acked[op.Offset] || op.Append
	}
	for off := b.from; off < b.to && len(ops) < maxSearched; off++ {
		if !acked[off] {
			ops = append(ops, linear.LogOp{Client: -1, Append: true, Unknown: true, Offset: off, Count: 1})
		}
	}
	for i := range ops {
		ops[i].Log, ops[i].Offset = b.name, ops[i].Offset-b.from
	}
	return ops
}
