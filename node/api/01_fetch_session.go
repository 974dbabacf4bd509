package api

import (
	"cmp"
	"math/rand/v2"
	"slices"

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
)

// sessionKey names a partition in a session, by name or by id as its client does.
type sessionKey struct {
	topic string
	id    [16]byte
	index int32
}

// fetchSession belongs to the connection that serves its current request; the cache only
// looks at its counters, under its lock.
type fetchSession struct {
	id       int32
	byID     bool
	owner    string // see conn.OwnerOf
	parts    []*sessionPart
	index    map[sessionKey]*sessionPart
	epoch    int32         // under the cache's mu
	size     int           // partitions accounted for, under the cache's mu
	lastUsed clock.Instant // under the cache's mu
	created  clock.Instant
	busy     bool // a request is being served, under the cache's mu
	evicted  bool // under the cache's mu
	replica  bool // of a follower: no consumer takes its place

	active []*sessionPart // read by every request
	turns  uint64         // the largest turn of a partition
	woken  task.Signal    // ends the wait of the request

	// Partitions report their changes under mu.
	mu      task.Mutex
	marked  []*sessionPart // changed since the last read
	view    sessionView    // of the last read
	readAt  clock.Instant
	ending  bool  // it was evicted during a request, which must stop waiting
	serving bool  // a request has begun to read
	need    int64 // bytes that the request waits for, if positive
}

// sessionCache holds at most max.incremental.fetch.session.cache.slots sessions.
type sessionCache struct {
	rt       task.Runtime
	mu       task.Mutex
	rand     *rand.Rand
	slots    int
	byID     map[int32]*fetchSession
	list     []*fetchSession // in the order of creation
	partsMax int
	parts    int
}

func (c *sessionCache) init(rt task.Runtime, rand *rand.Rand, slots int) {
	c.mu.Init(rt, "api.sessionCache")
	c.rt, c.rand, c.slots = rt, rand, slots
	c.partsMax = slots * sessionPartitions
	c.byID = map[int32]*fetchSession{}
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
		victim := c.outdated(n, replica, now)
		if victim == nil {
			victim = c.outranked(n, replica, owner)
		}
		if victim == nil {
			return nil
		}
		c.remove(victim)
	}
	s := &fetchSession{id: c.newID(), epoch: 1, size: n, replica: replica, owner: owner, lastUsed: now, created: now, busy: true, index: map[sessionKey]*sessionPart{}}
	s.mu.Init(c.rt, "api.fetchSession")
	s.woken.Init(c.rt, "api.fetchSession.woken")
	c.byID[s.id] = s
	c.list = append(c.list, s)
	c.parts += n
	return s
}

func (c *sessionCache) newID() int32 {
	for {
		id := c.rand.Int32N(1<<31-2) + 1
		if c.byID[id] == nil {
			return id
		}
	}
}

// outdated returns the least recently used session if it was idle for long enough, or else the
// smallest of those old enough that are smaller than the newcomer and of its kind.
func (c *sessionCache) outdated(n int, replica bool, now clock.Instant) *fetchSession {
	idle := millis(sessionIdleMs)
	var stalest, smallest *fetchSession
	for _, s := range c.list {
		if s.busy {
			continue
		}
		if now.Sub(s.lastUsed) > idle && (stalest == nil || s.lastUsed < stalest.lastUsed) {
			stalest = s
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
// cache do, while the newcomer's owner stays within half.
func (c *sessionCache) outranked(n int, replica bool, owner string) *fetchSession {
	// A session weighs the larger of its parts of the slots and of the partitions.
	weights := map[string]int{}
	for _, s := range c.list {
		if !s.replica {
			weights[s.owner] += max(s.size, sessionPartitions)
		}
	}
	var victim *fetchSession
	for _, s := range c.list {
		if !s.replica && (victim == nil || weights[s.owner] > weights[victim.owner] || s.owner == victim.owner && s.lastUsed < victim.lastUsed) {
			victim = s
		}
	}
	half := c.partsMax / 2
	if victim == nil || replica || weights[victim.owner] > half && weights[owner]+max(n, sessionPartitions) <= half {
		return victim
	}
	return nil
}

func (c *sessionCache) remove(s *fetchSession) {
	if s.evicted {
		return
	}
	s.evicted = true
	delete(c.byID, s.id)
	c.list = slices.DeleteFunc(c.list, func(o *fetchSession) bool { return o == s })
	c.parts -= s.size
	if !s.busy {
		s.close()
		return
	}
	s.mu.Lock()
	s.ending = true
	s.mu.Unlock()
	s.woken.Raise()
}

// ends reports whether the session, which may be nil, was evicted during its request.
func (s *fetchSession) ends() bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ending
}

// end removes a session by its id.
func (c *sessionCache) end(id int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.byID[id]; s != nil && !s.busy {
		c.remove(s)
	}
}

// resume returns the session for the next request in order. stale tells that the epoch is
// not the one that comes next, or that another request of the session is being served.
func (c *sessionCache) resume(id, epoch int32, now clock.Instant) (s *fetchSession, stale bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s = c.byID[id]
	if s == nil {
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

// release ends the serving of a request and accounts for the session's size. A session
// without partitions is over.
func (c *sessionCache) release(s *fetchSession) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.busy = false
	if s.evicted {
		s.close()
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
