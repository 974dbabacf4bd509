package simnet

import "slices"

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
