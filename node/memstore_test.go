package node_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
)

// memStore is an in-memory object store for tests that run nodes outside the simulator.
type memStore struct {
	down    atomic.Bool
	latency atomic.Int64 // the delay of each request, as a time.Duration
	// intercept, if set, is called in place of each Put and Get of a partition's object.
	intercept atomic.Pointer[func(memRequest) error]

	mu       sync.Mutex
	objects  map[string]memObject
	requests map[string]int // requests for partitions' objects, by method

	refusesDeletes atomic.Bool
}

// memRequest is an intercepted request. Calling apply carries it out.
type memRequest struct {
	method, key string
	bytes       int
	timeout     time.Duration
	apply       func() error
}

func (s *memStore) transfer(t *task.T, r memRequest) error {
	if f := s.intercept.Load(); f != nil && strings.HasPrefix(r.key, "topics/") {
		return s.do(t, r.method, r.key, func() error { return (*f)(r) })
	}
	return s.do(t, r.method, r.key, r.apply)
}

type memObject struct {
	data    []byte
	version objstore.Version
}

func newMemStore() *memStore {
	return &memStore{objects: map[string]memObject{}, requests: map[string]int{}}
}

// do waits for the configured latency, and then calls fn with s.mu held. If the store is down, it returns
// objstore.ErrUnavailable instead.
func (s *memStore) do(t *task.T, method, key string, fn func() error) error {
	if !t.Sleep(t.Now().Add(time.Duration(s.latency.Load()))) || s.down.Load() {
		return objstore.ErrUnavailable
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if strings.HasPrefix(key, "topics/") {
		s.requests[method]++
	}
	return fn()
}

func (s *memStore) Put(t *task.T, key string, body objstore.Source, cond objstore.Condition, until clock.Instant) (objstore.Version, error) {
	o := memObject{data: make([]byte, body.Size())}
	if err := objstore.ReadFull(t, body, o.data, 0); err != nil {
		return "", err
	}
	o.version = objstore.Version(fmt.Sprintf("%x", sha256.Sum256(o.data)))
	return o.version, s.transfer(t, memRequest{"put", key, len(o.data), until.Sub(t.Now()), func() error {
		if !cond.Holds(s.objects[key].version) {
			return objstore.ErrPrecondition
		}
		s.objects[key] = o
		return nil
	}})
}

func (s *memStore) Get(t *task.T, key string, off int64, p []byte, until clock.Instant) (int, objstore.Info, error) {
	var o memObject
	err := s.transfer(t, memRequest{"get", key, len(p), until.Sub(t.Now()), func() error {
		o = s.objects[key]
		if o.version == "" {
			return objstore.ErrNotExist
		}
		return nil
	}})
	size := int64(len(o.data))
	return copy(p, o.data[min(off, size):]), objstore.Info{Key: key, Size: size, Version: o.version}, err
}

func (s *memStore) Delete(t *task.T, key string, _ clock.Instant) error {
	if s.refusesDeletes.Load() {
		return objstore.ErrUnavailable
	}
	return s.do(t, "delete", key, func() error { delete(s.objects, key); return nil })
}

func (s *memStore) List(t *task.T, prefix, _ string, _ clock.Instant) (page []objstore.Info, _ string, err error) {
	err = s.do(t, "list", prefix, func() error {
		for key, o := range s.objects {
			if strings.HasPrefix(key, prefix) {
				page = append(page, objstore.Info{Key: key, Size: int64(len(o.data))})
			}
		}
		return nil
	})
	return page, "", err
}

// keys returns the keys below "topics/" that end with suffix.
func (s *memStore) keys(suffix string) (keys []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.objects {
		if strings.HasPrefix(key, "topics/") && strings.HasSuffix(key, suffix) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

func (s *memStore) count(method string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests[method]
}

// set writes an object as another program would.
func (s *memStore) set(key string, data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[key] = memObject{data, "foreign"}
}

func (s *memStore) remove(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.objects, key)
}

func (s *memStore) data(key string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.objects[key].data
}
