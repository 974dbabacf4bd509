package task

import "sync"

// Mutex guards memory for a few statements. It must be made by [NewMutex], or set up by [Mutex.Init], so that
// the simulator sees it. It must not be held across a call that takes a *T, because such a call may wait. In
// production it costs one nil check more than a sync.Mutex.
type Mutex struct {
	mu     sync.Mutex
	policy Policy
	class  string // empty until Init

	// State is for the use of the runtime's [Policy]. Other code must not touch it.
	State MutexState
}

// MutexState is a Policy's state for one Mutex. The simulator runs one task at a time, so it uses only this
// state and no real lock.
type MutexState struct {
	Held    bool
	Owner   *T // nil if locked outside any task
	ClassID int32
}

// NewMutex returns an unlocked Mutex. Lock order is checked by class; for example, the locks of all logs share
// one class.
func NewMutex(rt Runtime, class string) *Mutex {
	m := new(Mutex)
	m.Init(rt, class)
	return m
}

// Init initializes an embedded Mutex.
func (m *Mutex) Init(rt Runtime, class string) {
	m.policy = rt.Policy()
	m.class = class
	if class == "" {
		m.class = "unnamed"
	}
}

// Class is the lock-order class.
func (m *Mutex) Class() string { return m.class }

// Lock locks m.
func (m *Mutex) Lock() {
	if m.policy != nil {
		if m.policy.Locking(m) {
			m.mu.Lock()
		}
		return
	}
	if m.class == "" {
		panic("task: Mutex used before Init")
	}
	m.mu.Lock()
}

// Unlock unlocks m.
func (m *Mutex) Unlock() {
	if m.policy == nil || m.policy.Unlocking(m) {
		m.mu.Unlock()
	}
}
