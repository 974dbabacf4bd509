//go:build linux || darwin

package osfs

import (
	"sync"
	"sync/atomic"

	"seedlog/clock/task"
)

// admission bounds the calls that are in the kernel for one directory tree. Waiters are served in
// order. Below the bound it takes no lock; only a waiter costs memory.
type admission struct {
	free atomic.Int64 // places, less the callers that wait for one

	mu     sync.Mutex
	queue  []*waiter
	handed int // places for callers that have found none and are not in the queue yet
}

type waiter struct {
	t       *task.T
	granted bool
}

func newAdmission(n int) *admission {
	a := new(admission)
	a.free.Store(int64(n))
	return a
}

// enter waits for a place. It is not interrupted by stopping: places come back soon, or the
// disk is stalled and the caller could not go on either.
func (a *admission) enter(t *task.T) {
	if a.free.Add(-1) >= 0 {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.handed > 0 {
		a.handed--
		return
	}
	w := &waiter{t: t}
	a.queue = append(a.queue, w)
	for !w.granted {
		a.mu.Unlock()
		t.ParkHard()
		a.mu.Lock()
	}
}

// leave gives the place to the longest waiter, or back.
func (a *admission) leave() {
	if a.free.Add(1) > 0 {
		return
	}
	a.mu.Lock()
	if len(a.queue) == 0 {
		a.handed++
		a.mu.Unlock()
		return
	}
	w := a.queue[0]
	a.queue[0] = nil
	a.queue = a.queue[1:]
	w.granted = true
	a.mu.Unlock()
	w.t.Wake()
}
