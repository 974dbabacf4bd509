package task

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"seedlog/clock"
)

const (
	// lockSampleEvery is how many times a mutex is locked for each time that is measured. It is prime, so that the samples
	// do not follow a cycle of call sites.
	lockSampleEvery = 61
	// longestHold is the longest time that counts as work. A Mutex guards a few statements, so a longer one usually means
	// that the system has preempted the thread.
	longestHold = 200 * time.Microsecond //fixed: only for profiles
)

// LockTimer is a [Policy] for production that estimates how long each [Mutex] is held. A mutex that is held for a tenth of the
// process's CPU time limits the process to ten cores, whether or not this machine has enough cores to show any contention.
type LockTimer struct {
	now    func() clock.Instant
	timing atomic.Bool

	mu      sync.Mutex
	samples map[*Mutex]LockTime
}

// LockTime is the estimated use of a mutex.
type LockTime struct {
	Class string
	Locks int64
	Held  time.Duration
}

// NewLockTimer returns a LockTimer that is stopped.
func NewLockTimer(now func() clock.Instant) *LockTimer { return &LockTimer{now: now} }

// Start begins a measurement. It returns false if one is running.
func (l *LockTimer) Start() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.samples != nil {
		return false
	}
	l.samples = map[*Mutex]LockTime{}
	l.timing.Store(true)
	return true
}

// Stop ends the measurement. It returns the busiest mutex of each class, and the busiest of those first.
func (l *LockTimer) Stop() []LockTime {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []LockTime
	for _, use := range l.samples { //order: sorted below
		all = append(all, use)
	}
	l.samples = nil
	l.timing.Store(false)

	slices.SortFunc(all, func(a, b LockTime) int { return cmp.Or(cmp.Compare(b.Held, a.Held), cmp.Compare(a.Class, b.Class)) })
	seen := map[string]bool{}
	return slices.DeleteFunc(all, func(use LockTime) bool {
		repeated := seen[use.Class]
		seen[use.Class] = true
		return repeated
	})
}

// Locking implements Policy. It locks m itself, so that the time of waiting does not count.
//
// m.State.ClassID counts the locks until the next sample. During a sample, m.State.Held is set, and the field has the low
// bits of the time instead.
func (l *LockTimer) Locking(m *Mutex) bool {
	m.mu.Lock()
	if !l.timing.Load() {
		return false
	}
	m.State.ClassID++
	if m.State.ClassID == lockSampleEvery {
		m.State.Held = true
		m.State.ClassID = int32(l.now())
	}
	return false
}

// Unlocking implements Policy.
func (l *LockTimer) Unlocking(m *Mutex) bool {
	if !m.State.Held {
		return true
	}
	held := time.Duration(uint32(l.now()) - uint32(m.State.ClassID))
	m.State = MutexState{}
	m.mu.Unlock()

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.samples != nil && held <= longestHold {
		use := l.samples[m]
		l.samples[m] = LockTime{Class: m.class, Locks: use.Locks + lockSampleEvery, Held: use.Held + held*lockSampleEvery}
	}
	return false
}

// Explore implements Policy.
func (*LockTimer) Explore() {}
