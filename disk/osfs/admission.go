//go:build linux || darwin

package osfs

import (
	"sync"
	"sync/atomic"

	"seedlog/clock/task"
)

// admission is a FIFO semaphore that limits the concurrent system calls of one directory tree. Below the limit
// it neither locks nor allocates.
type admission struct {
	free atomic.Int64 // free slots minus waiting callers
	// shared is set while the tree's syncs are shared.
	shared atomic.Pointer[sharedSyncs]

	mu     sync.Mutex
	queue  []*waiter
	handed int // slots released to waiters that have not joined the queue yet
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

// enter waits for a slot, even if the task is stopping. Either a slot is released soon, or the disk is stalled
// and the caller would block anyway.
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

// leave releases a slot, to the first waiter if there is one.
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
