package storage

import (
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk"
)

// idleFileDelay is how often the active segments that were not written meanwhile are unpinned.
const idleFileDelay = 10 * time.Second

// activeFile is the .log of an active segment. It is pinned open while it is being appended to,
// as long as pinned files use less than half of DirConfig.DescriptorLimit. Otherwise it is cached
// like any other file, so idle partitions hold no descriptor. Guarded by the log's Gate.
type activeFile struct {
	cache   *fileCache
	handle  *fileHandle
	pinned  disk.File // nil if it is not kept open
	written bool      // since the last sweep
}

// activate opens the .log of a segment that becomes active, which may create it.
func (c *fileCache) activate(t *task.T, h *fileHandle) (*activeFile, error) {
	return &activeFile{cache: c, handle: h}, c.with(t, h, func(disk.File) error { return nil })
}

// pin keeps the file open if the limit allows. A failure to open it is left to the write.
func (a *activeFile) pin(t *task.T) {
	c := a.cache
	if pinned := c.pinned.Add(1); c.total <= 0 || pinned <= int64(c.total/2) {
		a.pinned, _ = c.acquire(t, a.handle)
	}
	if a.pinned == nil {
		c.pinned.Add(-1)
	}
}

// keepOpen pins the active segment for a write. Under the Gate.
func (l *Log) keepOpen(t *task.T, a *activeFile) {
	if a.written = true; a.pinned != nil {
		return
	}
	if a.pin(t); a.pinned != nil && l.sweptBy != l.Dir() {
		l.sweptBy = l.Dir()
		l.sweptBy.sweepLater(t, l)
	}
}

// sweepLater lists logs for the next sweep.
func (d *Dir) sweepLater(t *task.T, logs ...*Log) {
	d.mu.Lock()
	if len(d.pinning) == 0 {
		d.sweepAt = t.Now().Add(task.Knob(d.env.RT, "idle-file-delay", 100*time.Millisecond, idleFileDelay))
	}
	d.pinning = append(d.pinning, logs...)
	at := d.sweepAt
	d.mu.Unlock()
	d.owe(nil, false, at)
}

// sweepDue is the time of the next sweep. Under mu.
func (d *Dir) sweepDue() clock.Instant {
	if len(d.pinning) == 0 {
		return clock.Never
	}
	return d.sweepAt
}

// sweep unpins the active segments that were not written since the previous sweep, if it is due.
func (d *Dir) sweep(t *task.T, now clock.Instant) {
	var logs, busy []*Log
	d.mu.Lock()
	if d.sweepDue() <= now {
		logs, d.pinning = d.pinning, nil
	}
	d.mu.Unlock()
	for _, l := range logs {
		if l.unpinIfIdle(t, d) {
			busy = append(busy, l)
		}
	}
	if len(busy) > 0 {
		d.sweepLater(t, busy...)
	}
}

// unpinIfIdle reports whether d must sweep the log again.
func (l *Log) unpinIfIdle(t *task.T, d *Dir) (busy bool) {
	l.gate.Enter(t)
	defer l.gate.Leave(t)
	if l.sweptBy != d {
		return false // it has moved
	}
	if l.Err() == nil && l.active().file != nil {
		a := l.active().file
		if busy, a.written = a.written, false; busy {
			return true
		}
		a.unpin(t)
	}
	l.sweptBy = nil
	return false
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
