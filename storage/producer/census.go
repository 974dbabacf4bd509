package producer

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// The overview of retries is in doc.go.

// Census is a producer list: the producers that a replica has. A replica that copies old batches cannot tell how long their
// producers have been idle, so it compares its state with the producer list of the log that it copies.
type Census struct {
	End int64   // the producer list covers the log below this offset
	IDs []int64 // ascending
}

// Census lists the producers of s. It returns nil if the state is incomplete, because a producer that is
// missing then need not have expired.
func (s *State) Census() *Census {
	if s.Incomplete() {
		return nil
	}
	c := &Census{End: s.end, IDs: slices.Grow([]int64(nil), s.Len())}
	for e := range s.entries.all() {
		c.IDs = append(c.IDs, e.ProducerID)
	}
	return c
}

// Forget removes the producers that have expired in c, and returns their IDs in ascending order. c must describe
// a log that continues the log of s. Forget does nothing if c is nil or ends earlier.
//
// A producer stays if its transaction is open, or if its last timestamp is after idleMs. The other replica may
// have lost such a producer through damage or a wrong clock.
func (s *State) Forget(c *Census, idleMs int64) (ids []int64) {
	// A producer list that ends earlier lacks the producers that began after its end, although they have not expired.
	if c == nil || c.End < s.end {
		return nil
	}

	return s.removeIf(func(e *Entry) bool {
		_, listed := slices.BinarySearch(c.IDs, e.ProducerID)
		return !listed && e.TxnFirstOffset == None && e.LastTimestamp <= idleMs
	})
}

// Encode returns varints: End, the number of IDs, and each ID's distance from the one before.
func (c *Census) Encode() []byte {
	b := binary.AppendVarint(binary.AppendVarint(nil, c.End), int64(len(c.IDs)))
	last := int64(0)
	for _, id := range c.IDs {
		b = binary.AppendVarint(b, id-last)
		last = id
	}
	return b
}

// DecodeCensus reverses [Census.Encode]. It returns ErrSnapshot if b is invalid.
func DecodeCensus(b []byte) (*Census, error) {
	r := varints{rest: b}
	c := &Census{End: r.next()}
	last := int64(0)
	for range r.count(len(b)) {
		last += r.next()
		c.IDs = append(c.IDs, last)
	}
	if r.bad || len(r.rest) > 0 || !slices.IsSorted(c.IDs) {
		return nil, fmt.Errorf("%w: invalid list of producers of %d bytes", ErrSnapshot, len(b))
	}
	return c, nil
}

// CensusSchedule spaces the producer lists during a copy. A producer list is due once the copy has gained more producers than
// the last one had to examine. So the work is linear in the copied producers, and the copy holds about twice as
// many as the original at most. The zero value is ready.
type CensusSchedule struct{ allowed int }

// Due reports whether a copy with this many producers needs a producer list.
func (s CensusSchedule) Due(producers int) bool { return producers > s.allowed }

// Taken records that the copy has kept this many producers after a comparison with c, which may be nil.
func (s *CensusSchedule) Taken(c *Census, kept int) {
	s.allowed = 2 * kept
	if c != nil {
		s.allowed = kept + max(kept, len(c.IDs))
	}
}
