package api

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

// Fetch sessions (KIP-227): the broker remembers what a client fetches, requests name only
// what changed, and replies carry only partitions that have something new.
//
// epoch 0 with id 0 asks for a session, -1 asks for none, and n goes on with one. Each
// request that a session accepts moves its epoch on, so that a lost reply is noticed.
const (
	sessionEpochInitial = 0
	sessionEpochFinal   = -1
	// sessionIdleMs is after how long without use, or of life, a session may give way.
	sessionIdleMs = 120_000
	// sessionNameMax is the longest name that a session keeps: no topic has a longer one.
	sessionNameMax = 249
	// sessionPartitions bounds the partitions of all sessions, on average per slot.
	sessionPartitions = 1000
	// sessionSearchPause is how long a full cache refuses similar newcomers without another search.
	// Consumers without a session ask for one in every request.
	sessionSearchPause = 10 * time.Millisecond
)

// sessionKey names a partition in a session, by name or by id as its client does.
type sessionKey struct {
	topic string
	id    [16]byte
	index int32
}

// fetchSession belongs to the connection that serves its current request; the cache only
// looks at its counters. Lock order: the cache, then the session.
type fetchSession struct {
	id      int32
	byID    bool
	owner   string // see conn.OwnerOf
	parts   []*sessionPart
	index   map[sessionKey]*sessionPart
	size    int // partitions accounted for; its request changes it under the cache's mu
	created clock.Instant
	replica bool // of a follower: no consumer takes its place

	active []*sessionPart // read by every request
	turns  uint64         // the largest turn of a partition
	woken  task.Signal    // ends the wait of the request

	mu       task.Mutex
	epoch    int32
	lastUsed clock.Instant
	busy     bool // a request is being served
	evicted  bool // set under the cache's mu too

	// Partitions report their changes under mu.
	marked  []*sessionPart // changed since the last read
	view    sessionView    // of the last read
	readAt  clock.Instant
	serving bool  // a request has begun to read
	need    int64 // bytes that the request waits for, if positive
}

// sessionCache holds at most max.incremental.fetch.session.cache.slots sessions. A request takes its mu
// only to begin, resize or end a session.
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

// sessionRefusal is the last search that found no session to evict for a consumer.
type sessionRefusal struct {
	until clock.Instant
	size  int    // of the newcomer
	owner string // of the newcomer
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

// begin makes a session for n partitions, or returns nil if the cache has no room. replica
// tells that a follower asks.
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

// victim returns the session that gives way to a newcomer, or nil.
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

// use returns when the session's last request began, and whether that is still being served.
func (s *fetchSession) use() (last clock.Instant, busy bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastUsed, s.busy
}

// outdated returns the least recently used session if it was idle for long enough, or else the
// smallest of those old enough that are smaller than the newcomer and of its kind.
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

// outranked returns a consumer's session that gives way whatever its age, even while its request
// waits. Any does for a follower. For another consumer, those of an owner with more than half of the
// cache do, while the newcomer's owner stays within half. fair reports that there is no such owner.
func (c *sessionCache) outranked(n int, replica bool, owner string) (victim *fetchSession, fair bool) {
	// A session weighs the larger of its parts of the slots and of the partitions.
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

// remove evicts a session. If a request is using it, that one stops waiting and closes it.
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

// resume returns the session for the next request in order. stale tells that the epoch is
// not the one that comes next, or that another request of the session is being served.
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

// release ends the serving of a request.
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

// resize accounts for the new size of a busy session. A session without partitions is over.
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
