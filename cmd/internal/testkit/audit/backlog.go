package audit

import (
	"fmt"
	"math"
	"slices"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/node/replica"
	"seedlog/storage/record"
)

// Backlog is the work that an application has not done yet.
type Backlog struct {
	// MissingKeys counts the keys that the outputs of the expectations lack. A topic that cannot be compared yet
	// counts as more keys than an input may have.
	MissingKeys int64
	// Uncommitted counts the records after the groups' committed offsets. If there are expectations, it covers only
	// their inputs.
	Uncommitted int64
}

func (b Backlog) String() string {
	switch {
	case b.MissingKeys > keysMax:
		return "a topic of an expectation is missing or unreadable, or its input has no keys"
	case b.MissingKeys > 0:
		return fmt.Sprintf("the output lacks %d of the input's keys", b.MissingKeys)
	}
	return fmt.Sprintf("the groups have not committed %s", countRecords(b.Uncommitted))
}

// position is a group's committed offset in a partition.
type position struct {
	partition replica.Key
	offset    int64
}

// Backlog reads the logs to measure the backlog. The caller must not pause or kill a node during the call.
func (a *Audit) Backlog() (b Backlog) {
	a.mu.Lock()
	r, expectations := a.newReport(), a.expectations
	var positions []position
	for _, g := range a.groups {
		for partition, offset := range g.offsets {
			positions = append(positions, position{partition, max(*offset, 0)})
		}
	}
	a.mu.Unlock()

	live.Main(live.New(live.Options{}), func(t *task.T) {
		for _, e := range expectations {
			b.MissingKeys += r.countMissing(t, e)
		}
		for _, p := range positions {
			topic := r.image.TopicByID(p.partition.Topic)
			if topic != nil && (len(expectations) == 0 || slices.ContainsFunc(expectations, func(e Expectation) bool { return e.Input == topic.Name })) {
				b.Uncommitted += r.countUncommitted(t, p)
			}
		}
	})
	return b
}

func (r *report) countMissing(t *task.T, e Expectation) (missing int64) {
	c := r.newComparison(e)
	if c.countKeys(t) != nil {
		return keysMax + 1
	}
	for _, n := range c.counts {
		if n.output == 0 {
			missing++
		}
	}
	return missing
}

func (r *report) countUncommitted(t *task.T, p position) (records int64) {
	if r.scanCommitted(t, p.partition, span{p.offset, math.MaxInt64}, func(*record.Header, *record.Record) { records++ }) == unreadable {
		records++ // the partition may have some
	} else if log := r.leaderLog(p.partition); log != nil {
		records += max(log.LocalStartOffset()-max(p.offset, log.LogStartOffset()), 0) // a scan does not read tiered offsets
	}
	return records
}
