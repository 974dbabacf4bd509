package mirrors

import (
	"math"
	"slices"
	"time"

	"seedlog/checker"
	"seedlog/checker/internal/lifetime"
	"seedlog/checker/logfile"
)

// Copy is the history of a mirror's partition, before and after its promotion.
type Copy struct {
	// LeaderEpoch is the partition's last leader epoch in which it was copying. [Copy.Mirroring] keeps it up to date.
	LeaderEpoch int32
	// Forced is set once an operator has asked for a forced promotion. Only that may leave a gap in the offsets.
	Forced bool

	verdict *checker.Verdict
	source  *Source
	// failed holds the invariants that have been reported as violated. Each is reported only once, because further
	// violations mostly follow from the first.
	failed map[string]bool

	created time.Duration
	records []*record
	end     int64
	open    transactions
	// epochs has the first committed offset of each leader epoch.
	epochs []epochStart
	// lifetimes has the mirror's own records, and the deletions after its promotion.
	lifetimes *lifetime.Log
	// last is the source's record that was copied last, or nil.
	last *record
	// sourceIDs maps the producer IDs of copied records to their IDs in the source.
	sourceIDs map[int64]int64
	// promoting and promoted are the first leader epochs of those states.
	promoting, promoted int32
	// forced has the source's IDs of the producers whose transactions the promotion has aborted.
	forced []int64
}

type epochStart struct {
	epoch  int32
	offset int64
}

// epochBefore returns the leader epoch of the last batch below an offset, or 0.
func (c *Copy) epochBefore(offset int64) int32 {
	for _, e := range slices.Backward(c.epochs) {
		if e.offset < offset {
			return e.epoch
		}
	}
	return 0
}

func newCopy(v *checker.Verdict, s *Source) *Copy {
	return &Copy{
		verdict: v, source: s, failed: map[string]bool{}, open: transactions{}, sourceIDs: map[int64]int64{},
		promoting: math.MaxInt32, promoted: math.MaxInt32, lifetimes: lifetime.NewLog(),
	}
}

func (c *Copy) fail(invariant, format string, args ...any) {
	if !c.failed[invariant] {
		c.verdict.Failf(invariant, c.source.name, format, args...)
	}
	c.failed[invariant] = true
}

// Commit checks the next batch that the mirror has committed.
func (c *Copy) Commit(b logfile.Batch) {
	records, err := decode(b)
	if err != nil {
		c.fail(checker.CopiesEqual, "the mirror's batch at offset %d is invalid: %v", b.Base, err)
	}
	if b.Epoch > c.epochBefore(b.Base) {
		c.epochs = append(c.epochs, epochStart{b.Epoch, b.Base})
	}
	if c.isPromotionGap(b) {
		c.skipTo(b.Base)
		c.end = b.Last + 1
	}
	c.verdict.Count(checker.MirroredRecords, len(records))
	for _, r := range records {
		c.skipTo(r.Offset)
		switch {
		case b.Epoch >= c.promoted:
			c.checkLocal(r)
		case b.Epoch >= c.promoting:
			c.checkAbort(r)
		default:
			c.checkCopied(r)
		}
		for _, o := range c.open.apply(r) {
			if r.original != nil && o.original != nil && o.outcome != o.original.outcome && !c.deleted(o) {
				c.fail(checker.CopiedOutcomesEqual, "offset %d is %s in the mirror, but %s in the source", o.Offset, o.outcome, o.original.outcome)
			}
		}
		r.addTo(c.lifetimes)
		c.records = append(c.records, r)
		c.end = r.Offset + 1
	}
	c.skipTo(b.Last + 1)
}

func (c *Copy) deleted(r *record) bool { return r.Offset < c.source.DeletedBelow }

func (c *Copy) checkCopied(r *record) {
	candidates := c.source.at[r.Offset]
	i := slices.IndexFunc(candidates, func(o *record) bool { return o.content == r.content })
	switch {
	case len(candidates) == 0:
		c.fail(checker.PromotionFences, "the read-only mirror has %s at offset %d, which the source has not committed", r.content, r.Offset)
		return
	case i < 0:
		c.fail(checker.CopiesEqual, "offset %d is %s in the mirror, but %s in the source", r.Offset, r.content, candidates[0].content)
		return
	}
	r.original = candidates[i]
	if !r.original.follows(c.last) {
		c.fail(checker.DivergenceReported, "the mirror copies offset %d, although the source has replaced offset %d", r.Offset, c.last.Offset)
	}
	if id, known := c.sourceIDs[r.producer]; known && id != r.original.producer {
		c.fail(checker.CopiesEqual, "the source's producers %d and %d both have the ID %d in the mirror", id, r.original.producer, r.producer)
	}
	c.last = r.original
	c.sourceIDs[r.producer] = r.original.producer
}

// skipTo advances c.end to the given offset. The mirror has no records in between, so skipTo checks that
// deletion, compaction or an offset gap in the source justifies each skipped offset.
func (c *Copy) skipTo(offset int64) {
	for ; c.end < offset; c.end++ {
		switch at := c.source.at[c.end]; {
		case len(at) == 0 && c.source.firstUsed(c.end) > c.end:
			c.end = min(c.source.firstUsed(c.end), offset) - 1
		case c.end < c.source.DeletedBelow:
		case len(at) == 0 || !c.source.Compacted:
			c.fail(checker.CopiesEqual, "the mirror skips offset %d, which no cleanup has removed", c.end)
			c.end = offset
			return
		default:
			c.checkCompacted(at[0])
		}
	}
}

// checkCompacted checks that the mirror loses nothing by skipping r, a record of a compacted source topic.
func (c *Copy) checkCompacted(r *record) {
	switch {
	case r.marker:
		if slices.ContainsFunc(c.records, func(o *record) bool { return o.outcome == open && c.sourceIDs[o.producer] == r.producer }) {
			c.fail(checker.CopiedOutcomesEqual, "the mirror skips the marker at offset %d, but has records of its transaction", r.Offset)
		}
	case r.outcome == aborted, r.superseded():
	case r.Value != nil:
		c.fail(checker.CopiesEqual, "the mirror skips offset %d, which has the newest value of key %s", r.Offset, r.Key)
	case c.hasValue(r.Key):
		c.fail(checker.CopiesEqual, "the mirror skips the tombstone at offset %d, but has a value for key %s", r.Offset, r.Key)
	}
}

func (c *Copy) hasValue(key []byte) bool {
	for _, r := range slices.Backward(c.records) {
		if r.original != nil && r.original.visible() && slices.Equal(r.Key, key) {
			return r.Value != nil
		}
	}
	return false
}

// Diverged reports whether the source lacks the last record that the mirror has copied. The arguments are the
// current ID of the source's topic, and the end offset of its partition.
func (c *Copy) Diverged(topic [16]byte, end int64) bool {
	return c.last != nil && (c.last.Offset >= end || !slices.Contains(c.source.records(topic), c.last))
}
