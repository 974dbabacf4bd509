package task

import "seedlog/clock"

// waiters is a FIFO list of parked tasks, guarded by its owner's Mutex. A task waits in one list at a time, so
// the links are in the task itself. Waiting therefore allocates nothing, and removal is O(1).
type waiters struct {
	head, tail *T
}

func (w *waiters) add(t *T) {
	if t.in != nil {
		panic("task: " + t.name + " waits in two places: a *T is used by two tasks")
	}
	t.in = w
	t.prev = w.tail
	t.next = nil
	if w.tail == nil {
		w.head = t
	} else {
		w.tail.next = t
	}
	w.tail = t
}

// remove takes t out if it is in the list.
func (w *waiters) remove(t *T) {
	if t.in != w {
		return
	}
	if t.prev == nil {
		w.head = t.next
	} else {
		t.prev.next = t.next
	}
	if t.next == nil {
		w.tail = t.prev
	} else {
		t.next.prev = t.prev
	}
	t.in = nil
	t.prev = nil
	t.next = nil
}

// wakeOne removes the first waiter and wakes it. The wake-up is not lost if that task is about to time out,
// because [await] always checks the condition again under the Mutex before it returns.
func (w *waiters) wakeOne() {
	if t := w.head; t != nil {
		w.remove(t)
		t.Wake()
	}
}

func (w *waiters) wakeAll() {
	for w.head != nil {
		w.wakeOne()
	}
}

// await parks t in w until done() returns true. It calls done() with mu held, and code that makes the
// condition true must wake w with mu held. If the condition is true, await returns Woken even if the deadline
// has passed or the group is stopping.
func await(t *T, mu *Mutex, w *waiters, done func() bool, until clock.Instant) Reason {
	mu.Lock()
	for !done() {
		w.add(t)
		mu.Unlock()
		r := t.Park(until)
		mu.Lock()
		w.remove(t)
		if r == Woken {
			continue
		}
		if done() {
			break
		}
		mu.Unlock()
		return r
	}
	mu.Unlock()
	return Woken
}
