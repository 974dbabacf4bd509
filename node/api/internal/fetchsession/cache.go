package fetchsession

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/api/internal/wire"
)

// The session epochs with a special meaning, and the limits of the cache.
const (
	epochInitial = 0
	epochFinal   = -1
	// evictionAge is the idle time after which a session can be evicted. It is also the age after which a session
	// that is in use can be evicted for a larger one.
	evictionAge = task.Timeout(2 * time.Minute)
	// abandonedAge is the idle time after which a session is removed even if the cache has room. A client that
	// returns later sends a full request. The cache looks for such sessions when it adds one, at most once in
	// abandonedAge/10.
	abandonedAge = 10 * time.Minute
	// All sessions together may hold at most partitionsPerSlot times as many partitions as the cache has slots.
	partitionsPerSlot = 1000
	// searchPause is how long a full cache remembers that it found no session to evict (see refusal). Meanwhile it
	// rejects similar new sessions without searching again. Searches would otherwise be frequent, because a
	// consumer without a session requests one in every Fetch.
	searchPause = 10 * time.Millisecond
)

// Cache holds at most max.incremental.fetch.session.cache.slots sessions. mu guards it, and is taken
// only to create, resize or remove a session. byID and list hold the same sessions. parts is the sum of their
// sizes, and never exceeds partsMax.
type Cache struct {
	rt       task.Runtime
	mu       task.Mutex
	rand     *rand.Rand
	slots    int
	byID     task.Map[int32, *Session] // writes require mu; reads do not
	list     []*Session                // in the order of creation
	partsMax int
	parts    int
	refusal  failedEviction
	sweepAt  clock.Instant // the earliest time of the next search for abandoned sessions
}

// Init prepares an empty cache with the given number of slots. Session ids are drawn from rand.
func (c *Cache) Init(rt task.Runtime, rand *rand.Rand, slots int) {
	c.mu.Init(rt, "fetchsession.Cache")
	c.rt = rt
	c.rand = rand
	c.slots = slots
	c.partsMax = slots * partitionsPerSlot
	c.byID.Init(rt, "fetchsession.Cache.byID", func(id int32) uint32 { return uint32(id) })
	if task.Checked(rt) {
		task.Audit(rt, c.audit)
		task.Account(rt, "fetch sessions in use", c.account)
	}
}

// IsFull reports whether q is a full request, which lists all of its partitions, and not an incremental one.
func IsFull(q *wire.FetchRequest) bool {
	return q.SessionEpoch == epochInitial || q.SessionEpoch == epochFinal
}

// Open finds or creates the session of a request, and applies the request's partitions to it. `replica` is
// true if the client is a follower. `owner` is the client's principal, or its host if it is anonymous.
//
// A full request always succeeds, but may get no session. An incremental request gets a session or a Kafka
// error code. If Open returns a session, the caller must pass it to Release.
func (c *Cache) Open(q *wire.FetchRequest, replica bool, owner string, now clock.Instant) (s *Session, code int16) {
	if !IsFull(q) {
		if task.Buggify(c.rt, "fetch-session-evicted") {
			c.end(q.SessionID)
		}
		return c.openIncremental(q, now)
	}
	if q.SessionID != 0 {
		c.end(q.SessionID)
	}
	if q.SessionEpoch == epochInitial && !hasLongName(q) {
		s = c.begin(len(q.Parts), replica, owner, now)
	}
	if s != nil {
		s.byID = q.Version >= 13
		s.update(q)
	}
	return s, 0
}

func (c *Cache) openIncremental(q *wire.FetchRequest, now clock.Instant) (*Session, int16) {
	if hasLongName(q) { // this error makes the client retry with a full request, which is served without a session
		return nil, kerr.FetchSessionIDNotFound.Code
	}
	s, code := c.resume(q, now)
	if code != 0 {
		return nil, code
	}
	s.update(q)
	s.forget(q)
	return s, 0
}

// hasLongName reports whether q has a name that is too long for a topic. Such a request gets no session,
// because the session would keep the name in memory.
func hasLongName(q *wire.FetchRequest) bool {
	return slices.ContainsFunc(q.Parts, func(p wire.FetchPart) bool { return len(p.Name) > wire.TopicNameMax })
}

// Release ends a request's use of its session. `targets` lists the partitions that the request read last.
func (c *Cache) Release(s *Session, targets []Target) {
	s.Finish(targets)
	c.release(s)
}

// begin creates a session for n partitions, or returns nil if the cache has no room. `replica` is true if the
// client is a follower.
func (c *Cache) begin(n int, replica bool, owner string, now clock.Instant) *Session {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.slots <= 0 || n > c.partsMax {
		return nil
	}
	c.removeAbandoned(now)
	for c.parts+n > c.partsMax || len(c.list) >= c.slots {
		victim := c.victim(n, replica, owner, now)
		if victim == nil {
			return nil
		}
		c.remove(victim)
	}
	s := &Session{
		id: c.newID(), epoch: 1, size: n, replica: replica, owner: owner,
		lastUsed: now, created: now, busy: true, index: map[partitionKey]*Partition{},
	}
	s.mu.Init(c.rt, "fetchsession.Session")
	s.woken.Init(c.rt, "fetchsession.Session.woken")
	c.byID.Set(s.id, s)
	c.list = append(c.list, s)
	c.parts += n
	return s
}

// removeAbandoned removes the sessions of clients that have disappeared without closing them.
func (c *Cache) removeAbandoned(now clock.Instant) {
	if now < c.sweepAt {
		return
	}
	age := task.Knob(c.rt, "abandoned-session-age", time.Second, abandonedAge)
	c.sweepAt = now.Add(age / 10)
	for _, s := range slices.Clone(c.list) {
		if last, busy := s.lastUse(); !busy && now.Sub(last) > age {
			c.remove(s)
		}
	}
}

func (c *Cache) newID() int32 {
	for {
		id := c.rand.Int32N(1<<31-2) + 1
		if c.byID.Get(id) == nil {
			return id
		}
	}
}

// remove evicts a session. If a request is using the session, that request is woken, and Release later closes
// the session.
func (c *Cache) remove(s *Session) {
	c.byID.Delete(s.id)
	c.list = slices.DeleteFunc(c.list, func(o *Session) bool { return o == s })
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

// end removes the session with the given id, unless a request is using it.
func (c *Cache) end(id int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.byID.Get(id); s != nil {
		if _, busy := s.lastUse(); !busy {
			c.remove(s)
		}
	}
}

// resume claims a session for an incremental request, or returns an error code. A session that another request is
// using has no valid epoch.
func (c *Cache) resume(q *wire.FetchRequest, now clock.Instant) (s *Session, code int16) {
	s = c.byID.Get(q.SessionID)
	if s == nil {
		return nil, kerr.FetchSessionIDNotFound.Code
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.evicted:
		return nil, kerr.FetchSessionIDNotFound.Code
	case s.epoch != q.SessionEpoch || s.busy:
		return nil, kerr.InvalidFetchSessionEpoch.Code
	case s.byID != (q.Version >= 13):
		return nil, kerr.FetchSessionTopicIDError.Code
	}
	s.busy = true
	s.epoch = nextEpoch(s.epoch)
	s.lastUsed = now
	return s, 0
}

// release makes the session available to its next request, or closes it if it has been evicted.
func (c *Cache) release(s *Session) {
	staysEmpty := len(s.parts) == 0 && s.epoch > 1 // as in Kafka, only its first request may leave a session empty
	if len(s.parts) != s.size || staysEmpty {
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

// resize updates the cache's partition count after a request has added partitions to s or removed some. It
// evicts s if s is now empty or the count exceeds partsMax.
func (c *Cache) resize(s *Session) {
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

func nextEpoch(e int32) int32 {
	switch {
	case e < 0:
		return epochFinal
	case e == 1<<31-1:
		return 1
	}
	return e + 1
}
