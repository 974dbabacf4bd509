// Package cache loads values in the background, and keeps the recently used ones up to a size limit.
//
// No call blocks: on a miss the reader gets [ErrPending] and asks again later. Readers of one key share one
// load, which continues even if they give up. A loaded value is not evicted until its readers have had time to
// ask again, so every reader makes progress however small the cache is.
package cache

import (
	"container/list"
	"errors"
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

// ErrPending means that a value is not loaded yet.
var ErrPending = errors.New("waiting for the object store")

const (
	// readerGrace is how long a newly loaded value is protected from eviction, so that the readers that missed it
	// can retry.
	readerGrace = time.Second
	// prefetchTTL is how long a prefetched value that nobody has read counts towards the limit in Prefetch.
	prefetchTTL = 30 * time.Second
	// failureBytes is the cache size charged for a failed load.
	failureBytes = 1 << 10
)

// Limits bound a cache's size and loads. They may change at any time.
type Limits struct {
	// Bytes is the cache's size limit. Only a single value that is larger may exceed it.
	Bytes int64
	// Loaders is how many loads may run at once, and Queued is how many may wait to start.
	Loaders, Queued int
	// Pause is how long Get keeps returning the error of a failed load before the load is tried again.
	Pause time.Duration
}

// Waiter is notified when a load has ended. Values must be comparable, and Loaded must not wait.
type Waiter interface{ Loaded() }

// Source loads a value. Bytes is an upper bound on the value's size.
type Source[V any] struct {
	Bytes int64
	Load  func(t *task.T) (V, error)
}

// Cache maps keys to values that never change.
type Cache[K comparable, V any] struct {
	tasks  *task.Group
	limits func() Limits
	drop   func(t *task.T, v V)
	freed  task.Signal // a value may have become evictable

	mu           task.Mutex // guards what follows, and the items
	items        map[K]*item[K, V]
	queue        []*item[K, V]
	recent       list.List // the items whose load has ended, least recently used first
	bytes        int64     // the total size of the items in c.recent and of the loads in progress
	loaders      int
	unread       []*item[K, V] // prefetched, oldest first
	unreadBytes  int64
	hits, misses int64
}

type item[K comparable, V any] struct {
	Source[V]
	key     K
	value   V
	err     error
	place   *list.Element // nil until the load has ended
	waiters []Waiter
	// until is the time before which the item is not evicted: the end of readerGrace, or of Limits.Pause after a
	// failed load.
	until clock.Instant
	// unreadUntil is set while the item counts in unreadBytes.
	unreadUntil clock.Instant
	unreadBytes int64
}

// New returns an empty cache whose loads run in the group. drop, which may be nil, is given each evicted value.
func New[K comparable, V any](g *task.Group, limits func() Limits, drop func(t *task.T, v V)) *Cache[K, V] {
	c := &Cache[K, V]{tasks: g, limits: limits, drop: drop, items: map[K]*item[K, V]{}}
	c.mu.Init(g.Runtime(), "cache.Cache")
	c.freed.Init(g.Runtime(), "cache.Cache.freed")
	return c
}

// Get returns a value, the error of its recent load, or ErrPending. After ErrPending, w is notified when the
// load ends, unless the queue was full.
func (c *Cache[K, V]) Get(now clock.Instant, key K, s Source[V], w Waiter) (v V, err error) {
	limits, start, freed := c.limits(), false, false
	c.mu.Lock()
	switch x := c.find(key, now); {
	case x == nil && len(c.queue) >= limits.Queued:
		err = ErrPending
	case x == nil:
		start, err = c.enqueue(&item[K, V]{Source: s, key: key, waiters: []Waiter{w}}, limits), ErrPending
		c.misses++
	case x.place == nil:
		if err = ErrPending; !slices.Contains(x.waiters, w) {
			x.waiters = append(x.waiters, w)
		}
		c.markRead(x)
	case x.err != nil:
		err = x.err
	default:
		if v, freed = x.value, x.until != 0; !freed { // a reader that returns after a miss does not count as a hit
			c.hits++
		}
		x.until = 0
		c.markRead(x)
		c.recent.MoveToBack(x.place)
	}
	c.mu.Unlock()
	if freed {
		c.freed.Raise()
	}
	c.startLoader(start)
	return v, err
}

// Prefetch returns a value if it is loaded. Otherwise it starts the load, unless loads are queued or
// half of the cache is prefetched and unread.
func (c *Cache[K, V]) Prefetch(now clock.Instant, key K, s Source[V]) (v V, loaded bool) {
	limits, start := c.limits(), false
	c.mu.Lock()
	for len(c.unread) > 0 && c.unread[0].unreadUntil <= now {
		c.markRead(c.unread[0])
		c.unread[0], c.unread = nil, c.unread[1:]
	}
	if x := c.find(key, now); x != nil {
		v, loaded = x.value, x.place != nil && x.err == nil
	} else if len(c.queue) < min(limits.Loaders, limits.Queued/2) && c.unreadBytes+s.Bytes <= limits.Bytes/2 {
		x = &item[K, V]{Source: s, key: key, unreadUntil: now.Add(prefetchTTL), unreadBytes: s.Bytes}
		c.unread, c.unreadBytes = append(c.unread, x), c.unreadBytes+s.Bytes
		start = c.enqueue(x, limits)
	}
	c.mu.Unlock()
	c.startLoader(start)
	return v, loaded
}

// Forget evicts a value that turned out to be unusable.
func (c *Cache[K, V]) Forget(t *task.T, key K) {
	var gone []V
	c.mu.Lock()
	if x := c.items[key]; x != nil && x.place != nil {
		gone = c.remove(x, gone)
	}
	c.mu.Unlock()
	c.dropAll(t, gone)
}

// ForgetIf evicts the values for whose keys the callback returns true. The callback must not call the cache's
// methods.
func (c *Cache[K, V]) ForgetIf(t *task.T, unneeded func(K) bool) {
	var gone []V
	c.mu.Lock()
	for e := c.recent.Front(); e != nil; {
		x := e.Value.(*item[K, V])
		if e = e.Next(); unneeded(x.key) {
			gone = c.remove(x, gone)
		}
	}
	c.mu.Unlock()
	c.dropAll(t, gone)
}

// Shrink evicts values until the cache's size is at most the given number of bytes, or no more can be evicted.
func (c *Cache[K, V]) Shrink(t *task.T, bytes int64) {
	now := t.Now()
	c.mu.Lock()
	gone := c.evict(bytes, now)
	c.mu.Unlock()
	c.dropAll(t, gone)
}

// Stats returns the size, and how many reads found their value or had to start a load.
func (c *Cache[K, V]) Stats() (bytes, hits, misses int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes, c.hits, c.misses
}

// find returns key's item, or nil if there is none or its failed load is due for a retry. The caller holds mu.
func (c *Cache[K, V]) find(key K, now clock.Instant) *item[K, V] {
	x := c.items[key]
	if x != nil && x.err != nil && x.until <= now {
		c.remove(x, nil)
		return nil
	}
	return x
}

// markRead stops counting x in c.unreadBytes. The caller holds c.mu.
func (c *Cache[K, V]) markRead(x *item[K, V]) {
	c.unreadBytes -= x.unreadBytes
	x.unreadBytes, x.unreadUntil = 0, 0
}

// enqueue queues x for loading, and reports whether the caller must start another loader task. The caller
// holds mu.
func (c *Cache[K, V]) enqueue(x *item[K, V], limits Limits) bool {
	c.items[x.key], c.queue = x, append(c.queue, x)
	if c.loaders >= limits.Loaders {
		return false
	}
	c.loaders++
	return true
}

// remove takes x, whose load has ended, out of the cache. Unless the load failed, it appends x's value to the
// given slice. The caller holds c.mu.
func (c *Cache[K, V]) remove(x *item[K, V], gone []V) []V {
	delete(c.items, x.key)
	c.recent.Remove(x.place)
	c.bytes -= x.Bytes
	c.markRead(x)
	if x.err == nil {
		gone = append(gone, x.value)
	}
	x.value = *new(V) // free the value, because c.unread may still reference the item
	return gone
}

// evict removes items until c.bytes <= bytes, or no more can be evicted, and returns their values. The caller
// holds c.mu.
func (c *Cache[K, V]) evict(bytes int64, now clock.Instant) (gone []V) {
	for e := c.recent.Front(); e != nil && c.bytes > bytes; {
		x := e.Value.(*item[K, V])
		if e = e.Next(); x.until <= now {
			gone = c.remove(x, gone)
		}
	}
	return gone
}

func (c *Cache[K, V]) dropAll(t *task.T, gone []V) {
	for _, v := range gone {
		if c.drop != nil {
			c.drop(t, v)
		}
	}
}

func (c *Cache[K, V]) startLoader(start bool) {
	if start {
		c.tasks.Go("remote read", c.runLoader)
	}
}

// runLoader loads until the queue is empty.
func (c *Cache[K, V]) runLoader(t *task.T) {
	for x := c.next(t); x != nil; x = c.next(t) {
		v, err := x.Load(t)
		now, pause := t.Now(), c.limits().Pause
		c.mu.Lock()
		waiters := x.waiters
		x.value, x.err, x.waiters, x.Load, x.place = v, err, nil, nil, c.recent.PushBack(x)
		if err != nil {
			size := min(x.Bytes, failureBytes)
			c.bytes, x.Bytes, x.until = c.bytes-x.Bytes+size, size, now.Add(pause)
			c.markRead(x)
		} else if len(waiters) > 0 {
			x.until = now.Add(readerGrace)
		}
		c.mu.Unlock()
		c.freed.Raise()
		for _, w := range waiters {
			w.Loaded()
		}
	}
}

// next waits until the cache has room for the first queued item, and dequeues that item. It returns nil if the
// loader task should exit.
func (c *Cache[K, V]) next(t *task.T) *item[K, V] {
	for {
		seen, now, limits := c.freed.Generation(), t.Now(), c.limits()
		c.mu.Lock()
		if len(c.queue) == 0 || c.loaders > limits.Loaders || t.Stopping() {
			c.loaders--
			c.mu.Unlock()
			return nil
		}
		x := c.queue[0]
		most := max(limits.Bytes-x.Bytes, 0)
		gone := c.evict(most, now)
		fits := c.bytes <= most
		if fits {
			c.queue[0], c.queue, c.bytes = nil, c.queue[1:], c.bytes+x.Bytes
		}
		c.mu.Unlock()
		if c.dropAll(t, gone); fits {
			return x
		}
		c.freed.Wait(t, seen, now.Add(readerGrace/4))
	}
}
