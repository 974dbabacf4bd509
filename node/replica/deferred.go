package replica

import (
	"errors"
	"maps"
	"slices"
	"time"

	"seedlog/clock/task"
	"seedlog/storage"
)

// createRetryInterval is how often the creation of a deferred log is tried again.
const createRetryInterval = time.Second

// isDeferred reports whether a log's creation failed for a reason that may be temporary: the disk is full, or
// another folder has the log's name.
func isDeferred(err error) bool {
	return errors.Is(err, storage.ErrFull) || errors.Is(err, storage.ErrExists)
}

// createDeferred creates deferred logs as soon as that is possible.
func (m *Manager) createDeferred(t *task.T) {
	for t.Sleep(t.Now().Add(createRetryInterval)) {
		m.mu.Lock()
		keys := slices.SortedFunc(maps.Keys(m.failed), Key.Compare)
		m.mu.Unlock()
		for _, k := range keys {
			m.retryCreate(t, k)
		}
	}
}

func (m *Manager) retryCreate(t *task.T, k Key) {
	m.assigning.Enter(t)
	defer m.assigning.Leave(t)
	m.mu.Lock()
	deferred := isDeferred(m.failed[k])
	m.mu.Unlock()
	if !deferred || t.Stopping() {
		return
	}
	image := m.image.Load()
	m.assign(t, image, assignment{topic: image.TopicByID(k.Topic), index: k.Partition, fresh: true})
	if _, err := m.Partition(k); err == nil {
		m.reportDir(k)
		if m.created != nil {
			m.created(t, k)
		}
	}
}
