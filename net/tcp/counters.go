package tcp

import (
	"sync/atomic"

	"seedlog/clock/task"
)

// Counters holds the number of bytes sent, broken down by how they were sent. The counts never decrease.
type Counters struct {
	SendfileCalls atomic.Int64
	SendfileBytes atomic.Int64
	// WriteCalls and WriteBytes count writes from memory (net.Part.Bytes) to plaintext sockets.
	WriteCalls atomic.Int64
	WriteBytes atomic.Int64
	// CopiedBytes counts the bytes of file ranges that were copied through a buffer instead of using sendfile, for
	// example with TLS or for a file without a descriptor.
	CopiedBytes atomic.Int64
}

// counters holds a network's byte counts. To avoid contention, connections are spread over 64 separate sets of
// Counters (shards) until counters.watch is called. From then on they all update the field `total`.
type counters struct {
	watched atomic.Bool
	conns   atomic.Uint32
	total   Counters
	shards  [64]struct {
		_ task.Padding
		Counters
	}
}

// watch moves the shards' counts to the total, which later writes update directly.
func (c *counters) watch() *Counters {
	c.watched.Store(true)
	for i := range c.shards {
		s := &c.shards[i]
		c.total.SendfileCalls.Add(s.SendfileCalls.Swap(0))
		c.total.SendfileBytes.Add(s.SendfileBytes.Swap(0))
		c.total.WriteCalls.Add(s.WriteCalls.Swap(0))
		c.total.WriteBytes.Add(s.WriteBytes.Swap(0))
		c.total.CopiedBytes.Add(s.CopiedBytes.Swap(0))
	}
	return &c.total
}

// tally refers to the counters that one connection updates: its shard at first, and the network's total once
// counters.watch has been called.
type tally struct {
	all   *counters
	shard *Counters
}

func (c *counters) newTally() tally {
	return tally{c, &c.shards[c.conns.Add(1)%uint32(len(c.shards))].Counters}
}

func (t tally) counters() *Counters {
	if t.all.watched.Load() {
		return &t.all.total
	}
	return t.shard
}
