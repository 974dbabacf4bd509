package simnet

import "time"

// Quiet reports whether no fault is affecting the network: every link delivers and accepts connections,
// and no connection is half-open, stalled or has bytes that are due later than within.
func (n *Net) Quiet(within time.Duration) bool {
	if len(n.filtered) > 0 {
		return false
	}
	now := n.s.Now()
	for _, l := range n.linkList {
		if l.block != flowing || l.refusesUntil > now {
			return false
		}
	}
	for _, e := range n.open {
		if e.over() {
			continue
		}
		halfOpen := e.vanished || e.peer.vanished || e.broken || e.peer.broken
		if halfOpen || e.in.stalled || e.out.stalled || max(e.in.last, e.out.last, e.in.resends, e.out.resends) > now.Add(within) {
			return false
		}
	}
	return true
}
