package oracle

import "seedlog/checker"

// checkExpired checks I23 for the tombstones and transaction markers that compaction removes because of their
// age. The committed metadata must record the expiry, so that a replica which never fetched them can detect
// that it missed some.
func (c *Cleanup) checkExpired(s *Node, name string) {
	expired := c.r.archives[name].Expired()
	if c.r.Monitor == nil || len(expired) == 0 {
		return
	}
	c.r.Monitor.Refresh()
	m := c.r.Monitor.Quorum.State.Named(name)
	if m == nil {
		return
	}
	for _, offset := range expired {
		c.r.Count(checker.Expiries, 1)
		if offset >= m.ExpiredBelow {
			c.r.Failf(checker.CompactionKeepsLatest, name, "node %d expires the tombstone or marker at offset %d, but the metadata allows that only below %d",
				s.ID, offset, m.ExpiredBelow)
			c.r.Found = true
			return
		}
	}
}
