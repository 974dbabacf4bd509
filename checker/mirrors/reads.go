package mirrors

import (
	"math"
	"slices"

	"seedlog/checker"
	"seedlog/checker/contract"
	"seedlog/checker/internal/lifetime"
)

// CheckRead checks a poll or a final read of the mirror by a read_committed consumer.
func (c *Copy) CheckRead(read *contract.Op) {
	c.verdict.Count(checker.MirrorReads, len(read.Records))
	got := map[int64]bool{}
	end := int64(0)
	for _, r := range read.Records {
		got[r.Offset] = true
		end = r.Offset
		switch i := slices.IndexFunc(c.records, func(o *record) bool { return o.Offset == r.Offset }); {
		case i < 0 || c.records[i].asSent().ID != r.ID:
			c.fail(checker.CopiesEqual, "%s read %+v, which the mirror has not committed", read.Client, r)
		case !c.records[i].visible():
			c.fail(checker.CopiedOutcomesEqual, "%s read offset %d, whose transaction is %s", read.Client, r.Offset, c.records[i].outcome)
		}
	}
	if read.Kind == contract.FinalRead {
		end = math.MaxInt64
	}
	for _, r := range c.records {
		if read.From <= r.Offset && r.Offset < end && r.visible() && !got[r.Offset] && !c.removable(r) {
			c.fail(checker.CopiesEqual, "%s did not get offset %d, which no cleanup can have removed", read.Client, r.Offset)
		}
	}
}

// Delete records a DeleteRecords request of an application after the promotion.
func (c *Copy) Delete(below int64) {
	c.lifetimes.Delete(below, lifetime.Request{Acknowledged: lifetime.Never})
}

func (c *Copy) removable(r *record) bool {
	view := c.lifetimes.Latest()
	return c.deleted(r) || view.MayBeDeleted(&r.life) || (c.source.Compacted && view.MayBeCompacted(&r.life))
}

// asSent returns the record as package contract describes it. A tombstone has its ID in a header.
func (r *record) asSent() contract.Record {
	out := contract.Record{ID: string(r.Value), Offset: r.Offset, Key: string(r.Key), Tombstone: r.Value == nil}
	if out.Tombstone && len(r.Headers) > 0 {
		out.ID = r.Headers[0].Key
	}
	return out
}

// Inherited describes the copied records as operations of applications. A forced promotion may lose records that
// the source has acknowledged, so package contract gets these operations in place of the source's history.
func (c *Copy) Inherited() []contract.Op {
	ops := []contract.Op{{Kind: contract.Delete, Partition: c.source.name, Offset: c.source.DeletedBelow}}
	for _, r := range c.records {
		if r.original == nil || r.marker {
			continue
		}
		op := contract.Op{Kind: contract.Send, Client: "source", OK: true, Partition: c.source.name, Record: r.asSent()}
		if !r.visible() {
			op.Txn = "aborted"
		}
		ops = append(ops, op)
	}
	return ops
}
