// Package mirrors checks a cluster's mirrors against their source (invariants M1 to M7 of docs/internals/invariants.md).
//
// The caller passes every batch of both clusters at the moment when it is committed, so the checker also knows
// the records that cleanup removes later. The checker shares no code with the broker's mirroring, and does not
// know how the broker translates producer IDs.
package mirrors

import (
	"fmt"
	"time"

	"seedlog/checker"
)

// Checker holds what both clusters have committed.
type Checker struct {
	// Now is the time at which the source commits the batches that the caller passes next.
	Now time.Duration
	// Standby lists the partitions whose records a failover would need, or is nil; see [Checker.checkOutputs].
	Standby func() []*Copy
	// Ignored names a mirror whose copied offsets the caller checks itself.
	Ignored string

	verdict *checker.Verdict
	sources map[string]*Source
	copies  map[copyKey]*Copy
	groups  groups
}

type copyKey struct {
	name  string
	topic [16]byte
}

// New returns a Checker that reports violations to v.
func New(v *checker.Verdict) *Checker {
	return &Checker{verdict: v, sources: map[string]*Source{}, copies: map[copyKey]*Copy{}, groups: newGroups()}
}

// Source returns the history of a partition in the source cluster.
func (c *Checker) Source(topic string, partition int32) *Source {
	name := fmt.Sprintf("%s-%d", topic, partition)
	if c.sources[name] == nil {
		c.sources[name] = &Source{name: name, now: &c.Now, logs: map[[16]byte]*sourceLog{}, at: map[int64][]*record{}, gaps: map[int64]int64{}}
	}
	return c.sources[name]
}

// Copy returns the history of a mirror's partition. A mirror that is deleted and created again has a new topic ID.
func (c *Checker) Copy(topic string, id [16]byte, partition int32) *Copy {
	source := c.Source(topic, partition)
	key := copyKey{source.name, id}
	if c.copies[key] == nil {
		c.copies[key] = newCopy(c.verdict, source)
		c.copies[key].created = c.Now
	}
	return c.copies[key]
}
