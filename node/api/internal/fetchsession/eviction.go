package fetchsession

import (
	"cmp"

	"seedlog/clock"
)

// failedEviction remembers the last search that found no session to evict for a consumer's new session. For a while,
// similar sessions are then rejected without searching the whole cache again.
type failedEviction struct {
	until clock.Instant
	size  int    // the number of partitions in the rejected session
	owner string // the owner of the rejected session
	fair  bool   // no owner had more than half of the cache, so the result holds for all owners
}

func (r *failedEviction) covers(size int, owner string, now clock.Instant) bool {
	sameRequest := owner == r.owner && size == r.size
	noBetterClaim := size <= r.size && (r.fair || sameRequest)
	return now < r.until && noBetterClaim
}

// victim returns the session to evict for a new one of n partitions, or nil. replica is true if the new
// session is a follower's, and owner is its principal or host (see conn.OwnerOf).
func (c *Cache) victim(n int, replica bool, owner string, now clock.Instant) *Session {
	if !replica && c.refusal.covers(n, owner, now) {
		return nil
	}
	if s := c.outdated(n, replica, now); s != nil {
		return s
	}
	s, fair := c.outranked(n, replica, owner)
	if s == nil && !replica {
		c.refusal = failedEviction{now.Add(searchPause), n, owner, fair}
	}
	return s
}

// outdated returns the least recently used session if it has been idle for evictionAge. Otherwise it returns
// the smallest session that is older than evictionAge, has fewer than n partitions, and is of the same kind
// (follower or consumer) as the new one. It returns nil if there is none.
func (c *Cache) outdated(n int, replica bool, now clock.Instant) *Session {
	var stalest, smallest *Session
	oldest := now.Add(-evictionAge.In(c.rt))
	for _, s := range c.list {
		used, busy := s.lastUse()
		if busy {
			continue
		}
		if used < oldest {
			stalest = s
			oldest = used
		}
		lesser := s.size < n && s.replica == replica
		smaller := smallest == nil || s.size < smallest.size
		if now.Sub(s.created) > evictionAge.In(c.rt) && lesser && smaller {
			smallest = s
		}
	}
	return cmp.Or(stalest, smallest)
}

// outranked returns a consumer's session that a new session of n partitions may evict, even if it is young or
// in use. A new follower session may evict any consumer's session. A new consumer session may evict only a
// session whose owner (see conn.OwnerOf) holds more than half of the cache, and only if the new session's
// owner stays within half. The result `fair` is true if no owner holds more than half.
func (c *Cache) outranked(n int, replica bool, owner string) (victim *Session, fair bool) {
	// The cache limits both sessions and partitions. A session's weight is its number of partitions, but at least
	// partitionsPerSlot, because even a small session takes up one of the slots.
	weights := map[string]int{}
	for _, s := range c.list {
		if !s.replica {
			weights[s.owner] += max(s.size, partitionsPerSlot)
		}
	}
	var victimUsed clock.Instant
	for _, s := range c.list {
		used, _ := s.lastUse()
		if s.replica {
			continue
		}
		heavierOwner := victim == nil || weights[s.owner] > weights[victim.owner]
		if heavierOwner || (s.owner == victim.owner && used < victimUsed) {
			victim = s
			victimUsed = used
		}
	}
	half := c.partsMax / 2
	fair = victim == nil || weights[victim.owner] <= half
	if replica || (!fair && weights[owner]+max(n, partitionsPerSlot) <= half) {
		return victim, fair
	}
	return nil, fair
}
