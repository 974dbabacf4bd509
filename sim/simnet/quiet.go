package simnet

import "time"

// Quiet reports whether no fault is affecting the network. Every link must deliver data and accept
// connections, no connection may be half-open or stalled, and all bytes in flight must be due by now+within.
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
