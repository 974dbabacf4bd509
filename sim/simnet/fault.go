package simnet

import (
	"math/rand/v2"
	"slices"
	"time"

	"seedlog/sim/trace"
)

// Fault is a kind of fault that the simulated network injects.
type Fault uint8

// The kinds of network faults.
const (
	Tail      Fault = iota // a piece of a write got a long extra delay
	Loss                   // a piece had to be sent again
	Split                  // a write came in small pieces
	Rebind                 // bytes sent from a file were read at delivery, not at the write
	Reset                  // a connection was reset
	HalfOpen               // one side died and the other was not told
	Stall                  // one direction of a connection stopped, as if the peer did not read
	Partition              // a link was disconnected
	Clog                   // a link held back all its traffic; see Net.Clog
	Stale                  // bytes arrived from a side that had closed long ago
	TailLost               // a machine lost power with bytes in flight
	numFaults
)

// String is the fault's name in reports.
func (f Fault) String() string {
	return [...]string{"net-tail", "net-loss", "net-split", "net-rebind", "net-reset", "net-half-open",
		"net-stall", "net-partition", "net-clog", "net-stale", "net-tail-lost"}[f]
}

// Faults returns every kind of Fault.
func Faults() []Fault {
	all := make([]Fault, numFaults)
	for i := range all {
		all[i] = Fault(i)
	}
	return all
}

// Count is how often a fault fired, and how often it had an observable effect.
type Count struct{ Fired, Effective int64 }

// Count returns how often the fault f has fired so far, and how often it had an effect.
func (n *Net) Count(f Fault) Count { return n.counts[f] }

func (n *Net) count(f Fault, effective bool) {
	n.counts[f].Fired++
	if effective {
		n.counts[f].Effective++
	}
}

// Partition disconnects the link from one machine to another. Call it for both directions to get a two-way partition.
// Data in flight is lost, and is retransmitted after Heal, as TCP would do.
func (n *Net) Partition(from, to string) {
	n.counts[Partition].Fired++
	n.link(from, to).stop(partitioned)
}

// Clog holds back what is in flight from one machine to another until Heal.
func (n *Net) Clog(from, to string) {
	n.counts[Clog].Fired++
	n.link(from, to).stop(clogged)
}

// RefuseFor refuses new connections from one machine to another for a time, or until HealAll, as a
// firewall that rejects them does.
func (n *Net) RefuseFor(from, to string, d time.Duration) {
	n.link(from, to).refusesUntil = n.s.Now().Add(d)
}

// Heal ends a partition or clog of the link.
func (n *Net) Heal(from, to string) { n.link(from, to).unblock() }

// Misresolve makes the dials of the machine `from` for a host name go to another machine, as a stale DNS record
// does. It ends when `to` is that host again. Open connections are not affected.
func (n *Net) Misresolve(from, host, to string) {
	if n.stale == nil {
		n.stale = map[[2]string]string{}
	}
	n.stale[[2]string{from, host}] = to
}

// HealAll ends all partitions, clogs, filters, stale names, refusals and stalls.
func (n *Net) HealAll() {
	n.filtered = nil
	n.stale = nil
	for _, l := range n.linkList {
		l.bytesPerSec = 0
		l.distance = 0
		l.unblock()
		l.refusesUntil = 0
	}
	for _, e := range n.open {
		e.out.unstall()
		e.in.unstall()
	}
}

// StallAll stops delivery from one machine to another on existing connections, until HealAll. New connections
// are not affected.
func (n *Net) StallAll(from, to string) {
	for _, e := range n.between(from, to) {
		n.counts[Stall].Fired++
		n.log.Add(trace.NetFault, e.id, uint64(Stall), 0)
		e.out.stalled = true
	}
}

// ResetAll resets the connections between two machines.
func (n *Net) ResetAll(a, b string) {
	for _, e := range n.between(a, b) {
		n.count(Reset, true)
		n.log.Add(trace.NetFault, e.id, uint64(Reset), 0)
		e.reset()
		e.peer.reset()
	}
}

// between returns the open connections between two machines, each as its end on the first machine.
func (n *Net) between(from, to string) (ends []*end) {
	n.prune()
	for _, e := range n.open {
		for _, side := range [...]*end{e, e.peer} {
			if side.out.l.from == from && side.out.l.to == to {
				ends = append(ends, side)
			}
		}
	}
	return ends
}

// prune removes the connections that have ended from n.open.
func (n *Net) prune() {
	kept := n.open[:0]
	for _, e := range n.open {
		if !e.over() {
			kept = append(kept, e)
		}
	}
	clear(n.open[len(kept):])
	n.open = kept
	n.pruneAt = 2*len(kept) + 64
}

// pick returns one end of a random open connection. It chooses by a random score that depends on the
// connection's link and its index on that link. So when a run is replayed with fewer connections on other
// links, as when a failure is minimized, the same connection tends to be picked.
func (n *Net) pick() *end {
	n.prune()
	if len(n.open) == 0 {
		return nil
	}
	r := n.faults.Uint64()
	var e *end
	var best uint64
	places := make(map[*link]uint64)
	for _, c := range n.open {
		l := c.out.l
		places[l]++
		if rank := rand.NewPCG(r^l.key, places[l]).Uint64(); rank >= best {
			e = c
			best = rank
		}
	}
	if r&1 == 1 {
		e = e.peer
	}
	return e
}

// ResetOne resets a random open connection. It returns false if there is none.
func (n *Net) ResetOne() bool {
	e := n.pick()
	n.count(Reset, e != nil)
	if e == nil {
		return false
	}
	n.log.Add(trace.NetFault, e.id, uint64(Reset), 0)
	e.reset()
	e.peer.reset()
	return true
}

// HalfOpenOne closes one side of a random connection without notifying the other.
func (n *Net) HalfOpenOne() bool {
	e := n.pick()
	n.count(HalfOpen, e != nil)
	if e == nil {
		return false
	}
	n.log.Add(trace.NetFault, e.id, uint64(HalfOpen), 0)
	e.reset()
	e.peer.keepAlive()
	return true
}

// StallOne stops delivery in one direction of a random connection, as if the peer did not read. The stall
// lasts for d, or until HealAll if d is not positive.
func (n *Net) StallOne(d time.Duration) bool {
	e := n.pick()
	n.counts[Stall].Fired++
	if e == nil {
		return false
	}
	n.log.Add(trace.NetFault, e.id, uint64(Stall), uint64(d))
	p := e.out
	p.stalled = true
	if d > 0 {
		n.s.At(n.after(int64(d)), p.unstall)
	}
	return true
}

// filter drops the packets between one machine and one listener.
type filter struct{ from, addr string }

// Filter drops the packets between a machine and the listener at addr, as a firewall does, until Unfilter or
// HealAll. Connections to other listeners are not affected.
func (n *Net) Filter(from, addr string) {
	n.counts[Partition].Fired++
	n.filtered = append(n.filtered, filter{from, addr})
	for _, e := range n.open {
		if e.out.l.from == from && e.remote == addr {
			e.out.stalled = true
			e.in.stalled = true
		}
	}
}

// Unfilter removes the rule that Filter added with the same arguments, and resumes the stalled connections.
func (n *Net) Unfilter(from, addr string) {
	n.filtered = slices.DeleteFunc(n.filtered, func(f filter) bool { return f == filter{from, addr} })
	for _, e := range n.open {
		if e.out.l.from == from && e.remote == addr {
			e.out.unstall()
			e.in.unstall()
		}
	}
}

func (n *Net) filters(from, addr string) bool { return slices.Contains(n.filtered, filter{from, addr}) }
