package live

import (
	"context"
	"runtime/pprof"
	"strconv"
	"sync"
)

// labels marks the samples of CPU profiles with their task. The label "task" has its name, and "slot" tells it from the other
// running tasks of that name. A new task takes the slot of one that has ended, so that work which is passed from one
// short task to the next still shows as one thread of work.
type labels struct {
	mu     sync.Mutex
	byName map[string]*slots
}

type slots struct {
	issued int
	free   []int
}

// enter labels the calling goroutine, which must call leave when its task ends.
func (l *labels) enter(name string) (slot int) {
	l.mu.Lock()
	s := l.byName[name]
	if s == nil {
		s = new(slots)
		l.byName[name] = s
	}
	if last := len(s.free) - 1; last >= 0 {
		slot, s.free = s.free[last], s.free[:last]
	} else {
		slot = s.issued
		s.issued++
	}
	l.mu.Unlock()

	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels("task", name, "slot", strconv.Itoa(slot))))
	return slot
}

func (l *labels) leave(name string, slot int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.byName[name]
	s.free = append(s.free, slot)
	if len(s.free) == s.issued { // a name may be that of a connection, and never come again
		delete(l.byName, name)
	}
}
