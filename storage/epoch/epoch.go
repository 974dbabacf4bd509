// Package epoch implements a log's leader epoch cache, which maps each epoch to its start offset. Replicas use
// it to find where their logs diverge (KIP-101, KIP-279).
//
// Epochs and offsets both increase strictly, so assigning an entry removes those that conflict with it. An
// entry stays as long as the log has, or may have had, a record of its epoch.
//
// The package does no I/O: package checkpoint owns the file leader-epoch-checkpoint.
package epoch

import (
	"errors"
	"fmt"
	"slices"
)

// ErrDamaged means that stored entries are not strictly increasing.
var ErrDamaged = errors.New("leader epochs are damaged")

// None stands for an unknown epoch or offset.
const None = -1

// Entry records the start offset of a leader epoch.
type Entry struct {
	Epoch int32
	Start int64
}

// Cache holds the leader epoch entries of one log, in ascending order. The zero Cache is empty.
type Cache struct {
	entries []Entry
}

// Entries is a copy of the entries.
func (c *Cache) Entries() []Entry { return slices.Clone(c.entries) }

// Len is the number of entries.
func (c *Cache) Len() int { return len(c.entries) }

// Latest is the last epoch, or None.
func (c *Cache) Latest() int32 {
	if len(c.entries) == 0 {
		return None
	}
	return c.entries[len(c.entries)-1].Epoch
}

// LatestEntry is the last entry, if any.
func (c *Cache) LatestEntry() (Entry, bool) {
	if len(c.entries) == 0 {
		return Entry{None, None}, false
	}
	return c.entries[len(c.entries)-1], true
}

// Earliest is the first entry, if any.
func (c *Cache) Earliest() (Entry, bool) {
	if len(c.entries) == 0 {
		return Entry{None, None}, false
	}
	return c.entries[0], true
}

// Assign records the start offset of an epoch, and reports whether the cache changed. It removes every
// conflicting entry e, one with e.Epoch >= epoch or e.Start >= start.
func (c *Cache) Assign(epoch int32, start int64) bool {
	if epoch < 0 || start < 0 {
		panic(fmt.Sprintf("epoch: assigning (%d, %d)", epoch, start))
	}
	if last, ok := c.LatestEntry(); ok && last.Epoch == epoch && last.Start <= start {
		return false
	}
	n := len(c.entries)
	for n > 0 && (c.entries[n-1].Epoch >= epoch || c.entries[n-1].Start >= start) {
		n--
	}
	c.entries = append(c.entries[:n], Entry{epoch, start})
	return true
}

// Confirm corrects the cache to match a batch with the given epoch and base offset, and reports whether the
// cache changed. Batches must be passed in offset order.
func (c *Cache) Confirm(epoch int32, offset int64) bool {
	if epoch < 0 || c.EpochFor(offset) == epoch {
		return false
	}
	c.TruncateFromEnd(offset)
	if epoch > c.Latest() {
		c.Assign(epoch, offset)
	}
	return true
}

// EpochFor is the epoch of the record at offset, or None.
func (c *Cache) EpochFor(offset int64) int32 {
	for i := len(c.entries) - 1; i >= 0; i-- {
		if c.entries[i].Start <= offset {
			return c.entries[i].Epoch
		}
	}
	return None
}

// EndOffsetFor implements OffsetsForLeaderEpoch. It returns the largest known epoch at or below the given one,
// and its end offset. The latest epoch ends at logEnd, and an epoch below the first ends where the first
// starts. For None or an epoch above the latest, it returns (None, None).
func (c *Cache) EndOffsetFor(epoch int32, logEnd int64) (int32, int64) {
	if epoch == None || len(c.entries) == 0 || epoch > c.Latest() {
		return None, None
	}
	if epoch == c.Latest() {
		return epoch, logEnd
	}
	// Find the first entry above epoch. There is one, because epoch < c.Latest() here.
	i, _ := slices.BinarySearchFunc(c.entries, epoch, func(e Entry, want int32) int {
		if e.Epoch <= want {
			return -1
		}
		return 1
	})
	if i == 0 {
		return epoch, c.entries[0].Start
	}
	return c.entries[i-1].Epoch, c.entries[i].Start
}

// TruncateFromEnd removes the entries that start at or above end, and reports whether there were any.
func (c *Cache) TruncateFromEnd(end int64) bool {
	n := len(c.entries)
	for n > 0 && c.entries[n-1].Start >= end {
		n--
	}
	changed := n < len(c.entries)
	c.entries = c.entries[:n]
	return changed
}

// TruncateFromStart adjusts the cache to a new log start offset. It removes the epochs that end at or below
// that offset, and makes the epoch that contains it begin there. It reports whether the cache changed.
func (c *Cache) TruncateFromStart(start int64) bool {
	n := 0
	for n < len(c.entries) && c.entries[n].Start <= start {
		n++
	}
	if n == 0 || (n == 1 && c.entries[0].Start == start) {
		return false
	}
	c.entries = slices.Delete(c.entries, 0, n-1)
	c.entries[0].Start = start
	return true
}

// Clear removes everything.
func (c *Cache) Clear() { c.entries = nil }

// Clone returns an independent copy of the cache.
func (c *Cache) Clone() Cache { return Cache{slices.Clone(c.entries)} }

// FromEntries builds a cache from stored entries. Epochs and offsets must increase strictly.
func FromEntries(entries []Entry) (Cache, error) {
	last := Entry{None, None}
	for _, e := range entries {
		if e.Epoch <= last.Epoch || e.Start <= last.Start {
			return Cache{}, fmt.Errorf("%w: epoch %d from %d after epoch %d from %d", ErrDamaged, e.Epoch, e.Start, last.Epoch, last.Start)
		}
		last = e
	}
	return Cache{slices.Clone(entries)}, nil
}
