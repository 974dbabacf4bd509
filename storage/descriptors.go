package storage

import (
	"seedlog/clock/task"
	"seedlog/disk"
)

// activeFile is the .log of an active segment. It stays open while active segments use less than
// half of DirConfig.DescriptorLimit. Beyond that it is cached like any other file, so the limit
// does not bound the number of partitions.
type activeFile struct {
	cache  *fileCache
	handle *fileHandle
	pinned disk.File // nil if it is not kept open
}

// activate opens the .log of a segment that becomes active.
func (c *fileCache) activate(t *task.T, h *fileHandle) (*activeFile, error) {
	f, err := c.acquire(t, h)
	if err != nil {
		return nil, err
	}
	a := &activeFile{c, h, f}
	if pinned := c.pinned.Add(1); c.total > 0 && pinned > int64(c.total/2) {
		a.unpin(t)
	}
	return a, nil
}

func (a *activeFile) unpin(t *task.T) {
	if a.pinned != nil {
		a.pinned = nil
		a.cache.pinned.Add(-1)
		a.cache.release(t, a.handle)
	}
}

func (a *activeFile) with(t *task.T, fn func(f disk.File) error) error {
	if a.pinned != nil {
		return fn(a.pinned)
	}
	return a.cache.with(t, a.handle, fn)
}

// Truncate is disk.File.Truncate.
func (a *activeFile) Truncate(t *task.T, size int64) error {
	return a.with(t, func(f disk.File) error { return f.Truncate(t, size) })
}

// Sync is disk.File.Sync.
func (a *activeFile) Sync(t *task.T) error {
	return a.with(t, func(f disk.File) error { return f.Sync(t) })
}

// closeIdle closes all files that are neither in use nor being sent.
func (c *fileCache) closeIdle(t *task.T) {
	c.mu.Lock()
	closing := c.evictTo(0, c.idles)
	c.mu.Unlock()
	_ = c.closeAll(t, closing) // see release
}

// maySend reports whether the file may stay open for a fetch response. One fetch can name more
// partitions than there are descriptors, and must not wait for those that it holds itself.
func (c *fileCache) maySend(t *task.T, h *fileHandle) bool {
	fits := func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.open < c.total || h.refs > 0
	}
	if c.total <= 0 || fits() {
		return true
	}
	c.closeIdle(t)
	return fits()
}
