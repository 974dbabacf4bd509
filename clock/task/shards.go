package task

import (
	"iter"
	"math/bits"
)

// Parallel is implemented by a [Runtime] that runs several tasks at once.
type Parallel interface {
	// Cores returns how many tasks can run at once.
	Cores() int
}

// Cores returns the number of tasks that rt may run at once. Use it only to size pools, shards and
// defaults. In simulation it comes from the seed, and does not depend on the real machine.
func Cores(rt Runtime) int {
	if p, ok := rt.(Parallel); ok {
		return p.Cores()
	}
	return 2
}

// Padding keeps the fields before and after it on different cache lines.
type Padding [128]byte

// Shards holds a few values for each CPU core, to reduce contention. Any task may use any value, so each value
// needs its own lock or atomics.
type Shards[V any] struct{ list []shard[V] }

type shard[V any] struct {
	v V
	_ Padding
}

// Init creates the values, and calls setUp for each unless it is nil.
func (s *Shards[V]) Init(rt Runtime, setUp func(*V)) {
	s.list = make([]shard[V], 1<<bits.Len(uint(2*Cores(rt)-1)))
	if setUp != nil {
		for v := range s.All() {
			setUp(v)
		}
	}
}

// Of returns the value of the shard to which key hashes. A typical key is [T.Number].
func (s *Shards[V]) Of(key uint32) *V {
	mixed := key * 0x9e3779b9 // Fibonacci hashing, which also spreads keys with a common stride
	return &s.list[uint64(mixed)*uint64(len(s.list))>>32].v
}

// All yields every value, always in the same order.
func (s *Shards[V]) All() iter.Seq[*V] {
	return func(yield func(*V) bool) {
		for i := range s.list {
			if !yield(&s.list[i].v) {
				return
			}
		}
	}
}

// Map is a map for frequent look-ups by many tasks. It has a lock for each shard of its keys.
type Map[K comparable, V any] struct {
	hash   func(K) uint32
	shards Shards[mapShard[K, V]]
}

type mapShard[K comparable, V any] struct {
	mu      Mutex
	entries map[K]V
}

// Init prepares m for use. Its arguments are the lock class of the shards' mutexes, and the hash function that
// assigns keys to shards.
func (m *Map[K, V]) Init(rt Runtime, class string, hash func(K) uint32) {
	m.hash = hash
	m.shards.Init(rt, func(s *mapShard[K, V]) {
		s.mu.Init(rt, class)
		s.entries = map[K]V{}
	})
}

func (m *Map[K, V]) lock(k K) *mapShard[K, V] {
	s := m.shards.Of(m.hash(k))
	s.mu.Lock()
	return s
}

// Get returns the key's value, or the zero value.
func (m *Map[K, V]) Get(k K) V {
	s := m.lock(k)
	defer s.mu.Unlock()
	return s.entries[k]
}

// Set gives the key a value.
func (m *Map[K, V]) Set(k K, v V) {
	s := m.lock(k)
	defer s.mu.Unlock()
	s.entries[k] = v
}

// Delete removes the key, if it is there.
func (m *Map[K, V]) Delete(k K) {
	s := m.lock(k)
	defer s.mu.Unlock()
	delete(s.entries, k)
}

// Len returns the number of keys. It is exact only if the map is not modified concurrently.
func (m *Map[K, V]) Len() (n int) {
	for s := range m.shards.All() {
		s.mu.Lock()
		n += len(s.entries)
		s.mu.Unlock()
	}
	return n
}
