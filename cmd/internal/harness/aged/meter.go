package main

import (
	"slices"
	"sync"

	"seedlog/cmd/internal/harness/cluster"
)

// meter finds the peak memory of the processes that it watches. It is safe for concurrent use.
type meter struct {
	mu   sync.Mutex
	pids []int
	peak int64
}

func (m *meter) watch(pid int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.pids = append(m.pids, pid)
}

// sample must be called often, because the kernel forgets the peak of a process that ends.
func (m *meter) sample() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.pids = slices.DeleteFunc(m.pids, func(pid int) bool {
		bytes := cluster.TakePeakMemory(pid)
		m.peak = max(m.peak, bytes)
		return bytes == 0
	})
}

// take returns the peak of any one process since its last call.
func (m *meter) take() (peak int64) {
	m.sample()
	m.mu.Lock()
	defer m.mu.Unlock()
	peak, m.peak = m.peak, 0
	return peak
}
