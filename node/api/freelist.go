package api

import "seedlog/clock/task"

// freeMax is the most unused objects that one freeList keeps. There are two lists for each CPU core.
const freeMax = 16

// keepParts is the largest number of partitions for which a request's slices are kept for reuse.
const keepParts = 1024

// freeList holds objects for reuse.
type freeList[V any] struct {
	mu   task.Mutex
	list []*V
}

func initFreeLists[V any](lists *task.Shards[freeList[V]], rt task.Runtime, class string) {
	lists.Init(rt, func(f *freeList[V]) { f.mu.Init(rt, class) })
}

func (f *freeList[V]) get() *V {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := len(f.list)
	if n == 0 {
		return new(V)
	}
	v := f.list[n-1]
	f.list[n-1] = nil
	f.list = f.list[:n-1]
	return v
}

func (f *freeList[V]) put(v *V) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.list) < freeMax {
		f.list = append(f.list, v)
	}
}
