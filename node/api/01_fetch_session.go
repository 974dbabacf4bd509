package api

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

// The session epochs with a special meaning, and the limits of the cache.
const (
	sessionEpochInitial = 0
	sessionEpochFinal   = -1
	// sessionIdleMs is how long a session must be unused, or how old a small one must be, before it can be
	// evicted.
	sessionIdleMs  = 120_000
	sessionNameMax = 249
	// sessionPartitions bounds the partitions of all sessions, on average per slot.
	sessionPartitions = 1000
	// sessionSearchPause is how long a full cache rejects similar new sessions without searching for a victim
	// again. Searches would otherwise be frequent, because a consumer without a session requests one in every
	// Fetch.
	sessionSearchPause = 10 * time.Millisecond
)

// sessionKey identifies a partition by topic name or topic id, whichever the session's client uses.
type sessionKey struct {
	topic string
	id    [16]byte
	index int32
}

// fetchSession is one fetch session. At most one request uses it at a time, from [Cache.Open] to
// [Cache.Release]. That request's task owns parts, index, active and lastOrder. Without a request, the task
// that evicts the session owns them. mu guards the fields below it.
type fetchSession struct {
	id      int32
	byID    bool
	owner   string // see conn.OwnerOf
	parts   []*sessionPart
	index   map[sessionKey]*sessionPart
	size    int // the partitions counted in Cache.parts; changed under Cache.mu
	created clock.Instant
	replica bool // the session is a follower's, so a consumer cannot displace it while it is in regular use

	active []*sessionPart // read by every request
	turns  uint64         // the largest Partition.order so far
	woken  task.Signal    // ends the wait of the request

	mu       task.Mutex
	epoch    int32
	lastUsed clock.Instant
	busy     bool // a request is being served
	evicted  bool // written under both mu and Cache.mu

	// Partitions report their changes under mu.
	marked  []*sessionPart // changed since the last read
	view    sessionView    // the parameters of the last read
	readAt  clock.Instant
	serving bool  // a request has begun to read
	need    int64 // bytes that the request waits for, if positive
}

// sessionCache holds at most max.incremental.fetch.session.cache.slots sessions. mu guards it, and is taken
// only to create, resize or remove a session. byID and list hold the same sessions. parts is the sum of their
// sizes, and never exceeds partsMax.
type sessionCache struct {
	rt       task.Runtime
	mu       task.Mutex
	rand     *rand.Rand
	slots    int
	byID     task.Map[int32, *fetchSession] // changed under mu
	list     []*fetchSession                // in the order of creation
	partsMax int
	parts    int
	refusal  sessionRefusal
}

// sessionRefusal remembers the last search that found no session to evict for a consumer.
type sessionRefusal struct {
	until clock.Instant
	size  int    // the partitions of the rejected session
	owner string // the owner of the rejected session
	fair  bool   // no owner had more than half of the cache, so the result holds for all owners
}

func (r *sessionRefusal) covers(size int, owner string, now clock.Instant) bool {
	return now < r.until && size <= r.size && (r.fair || owner == r.owner && size == r.size)
}

func (c *sessionCache) init(rt task.Runtime, rand *rand.Rand, slots int) {
	c.mu.Init(rt, "api.sessionCache")
	c.rt, c.rand, c.slots = rt, rand, slots
	c.partsMax = slots * sessionPartitions
	c.byID.Init(rt, "api.sessionCache.byID", func(id int32) uint32 { return uint32(id) })
}

// begin creates a session for n partitions, or returns nil if the cache has no room. replica is set for a
// follower.
func (c *sessionCache) begin(n int, replica bool, owner string, now clock.Instant) *fetchSession {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.slots <= 0 || n > c.partsMax {
		return nil
	}
	for c.parts+n > c.partsMax || len(c.list) >= c.slots {
		victim := c.victim(n, replica, owner, now)
		if victim == nil {
			return nil
		}
		c.remove(victim)
	}
	s := &fetchSession{id: c.newID(), epoch: 1, size: n, replica: replica, owner: owner, lastUsed: now, created: now, busy: true, index: map[sessionKey]*sessionPart{}}
	s.mu.Init(c.rt, "api.fetchSession")
	s.woken.Init(c.rt, "api.fetchSession.woken")
	c.byID.Set(s.id, s)
	c.list = append(c.list, s)
	c.parts += n
	return s
}

func (c *sessionCache) newID() int32 {
	for {
		id := c.rand.Int32N(1<<31-2) + 1
		if c.byID.Get(id) == nil {
			return id
		}
	}
}

// victim returns the session to evict for a new one of n partitions, or nil.
func (c *sessionCache) victim(n int, replica bool, owner string, now clock.Instant) *fetchSession {
	if !replica && c.refusal.covers(n, owner, now) {
		return nil
	}
	if s := c.outdated(n, replica, now); s != nil {
		return s
	}
	s, fair := c.outranked(n, replica, owner)
	if s == nil && !replica {
		c.refusal = sessionRefusal{now.Add(sessionSearchPause), n, owner, fair}
	}
	return s
}

// use returns when the session's last request began, and whether that request is still being served.
func (s *fetchSession) use() (last clock.Instant, busy bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastUsed, s.busy
}

// outdated returns the least recently used session if it has been idle for evictionAge. Otherwise it returns
// the smallest session that is older than evictionAge, has fewer than n partitions, and is of the same kind
// (follower or consumer) as the new one. It returns nil if there is none.
func (c *sessionCache) outdated(n int, replica bool, now clock.Instant) *fetchSession {
	idle := millis(sessionIdleMs)
	var stalest, smallest *fetchSession
	oldest := now.Add(-idle)
	for _, s := range c.list {
		used, busy := s.use()
		if busy {
			continue
		}
		if used < oldest {
			stalest, oldest = s, used
		}
		lesser := s.size < n && s.replica == replica
		if now.Sub(s.created) > idle && lesser && (smallest == nil || s.size < smallest.size) {
			smallest = s
		}
	}
	return cmp.Or(stalest, smallest)
}

// outranked returns a consumer's session that can be evicted at any age, even during a request. A follower may
// evict any consumer's session. A consumer may evict only those of an owner with more than half of the cache,
// and only if its own owner stays within half. fair reports that no owner has more than half.
func (c *sessionCache) outranked(n int, replica bool, owner string) (victim *fetchSession, fair bool) {
	// A session counts as its share of the slots or its share of the partitions, whichever is larger.
	weights := map[string]int{}
	for _, s := range c.list {
		if !s.replica {
			weights[s.owner] += max(s.size, sessionPartitions)
		}
	}
	var victimUsed clock.Instant
	for _, s := range c.list {
		used, _ := s.use()
		if !s.replica && (victim == nil || weights[s.owner] > weights[victim.owner] || s.owner == victim.owner && used < victimUsed) {
			victim, victimUsed = s, used
		}
	}
	half := c.partsMax / 2
	fair = victim == nil || weights[victim.owner] <= half
	if replica || !fair && weights[owner]+max(n, sessionPartitions) <= half {
		return victim, fair
	}
	return nil, fair
}

// remove evicts a session. A request that is using the session is woken, and closes it on release.
func (c *sessionCache) remove(s *fetchSession) {
	c.byID.Delete(s.id)
	c.list = slices.DeleteFunc(c.list, func(o *fetchSession) bool { return o == s })
	c.parts -= s.size
	s.mu.Lock()
	s.evicted = true
	busy := s.busy
	s.mu.Unlock()
	if busy {
		s.woken.Raise()
	} else {
		s.close()
	}
}

// ends reports whether the session, which may be nil, was evicted during its request.
func (s *fetchSession) ends() bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.evicted
}

// end removes a session by its id.
func (c *sessionCache) end(id int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.byID.Get(id); s != nil {
		if _, busy := s.use(); !busy {
			c.remove(s)
		}
	}
}

// resume claims a session for an incremental request. stale reports that the epoch is not the expected one, or
// that another request is using the session.
func (c *sessionCache) resume(id, epoch int32, now clock.Instant) (s *fetchSession, stale bool) {
	if s = c.byID.Get(id); s == nil {
		return nil, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.evicted {
		return nil, false
	}
	if s.epoch != epoch || s.busy {
		return nil, true
	}
	s.busy = true
	s.epoch = nextSessionEpoch(s.epoch)
	s.lastUsed = now
	return s, false
}

// release makes the session available to its next request, or closes it if it has been evicted.
func (c *sessionCache) release(s *fetchSession) {
	if len(s.parts) != s.size {
		c.resize(s)
	}
	s.mu.Lock()
	s.busy = false
	evicted := s.evicted
	s.mu.Unlock()
	if evicted {
		s.close()
	}
}

// resize accounts for the new size of a busy session. It evicts a session that is empty or overfills the
// cache.
func (c *sessionCache) resize(s *fetchSession) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.evicted {
		return
	}
	c.parts += len(s.parts) - s.size
	s.size = len(s.parts)
	if s.size == 0 || c.parts > c.partsMax {
		c.remove(s)
	}
}

func nextSessionEpoch(e int32) int32 {
	switch {
	case e < 0:
		return sessionEpochFinal
	case e == 1<<31-1:
		return 1
	}
	return e + 1
}
