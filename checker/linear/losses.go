package linear

import (
	"math"
	"slices"

	"seedlog/checker"
)

// WithLosses prepares a history of committed offsets for [CheckOffsets] when __consumer_offsets has lost
// records (see [checker.Loss]). At each loss, a group's offset may fall back to any value that it had since
// the first lost record was committed. Unaffected offsets, and operations before and after the loss, are
// checked as usual.
func WithLosses(ops []OffsetOp, lossesOf func(group string) checker.Losses) (out []OffsetOp) {
	for _, register := range split(ops, OffsetOp.key) {
		for _, loss := range lossesOf(register[0].Group) {
			register = withLoss(register, loss)
		}
		out = append(out, register...)
	}
	return out
}

// withLoss adds one loss to the history of one offset.
func withLoss(ops []OffsetOp, loss checker.Loss) []OffsetOp {
	mayBeLost := func(o OffsetOp) bool { return o.Commit && o.Invoke <= loss.Last && o.end() >= loss.First }
	if !slices.ContainsFunc(ops, mayBeLost) {
		return ops
	}
	kept := int64(math.MinInt64) // when the last commit that certainly survived was sent
	for _, o := range ops {
		if o.Commit && !o.excused && o.end() < loss.First {
			kept = max(kept, o.Invoke)
		}
	}
	var values []int64
	if kept == math.MinInt64 {
		values = append(values, -1)
	}
	for i, o := range ops {
		switch {
		case o.Invoke > loss.Last || o.end() < kept:
		case o.fallback != nil:
			values = append(values, *o.fallback...)
		case o.Commit:
			values = append(values, o.Offset)
		}
		// While both the old and the new coordinator respond, operations need not be linearizable.
		if loss.Last > loss.At && o.fallback == nil && !o.Unknown && o.Invoke <= loss.Last && o.Return >= loss.At {
			ops[i].excused = true
		}
	}
	o := ops[0]
	return append(ops, OffsetOp{Client: -1, Group: o.Group, Topic: o.Topic, Partition: o.Partition, Invoke: loss.At, Return: loss.Last, fallback: &values})
}

func (o OffsetOp) end() int64 {
	if o.Unknown {
		return Never
	}
	return o.Return
}
