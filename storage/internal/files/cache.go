// Package files keeps the descriptors of one log directory within their limit, and has helpers for
// small files. It knows nothing of what the files hold.
package files

import (
	"errors"
	"strings"

	"seedlog/clock/task"
	"seedlog/disk"
)

// ErrClosed is the error for a file of a closed or deleted log.
var ErrClosed = errors.New("log is closed")

// Cache bounds the idle descriptors of one directory: files that nobody uses stay open until
// there are limit of them, and then the one used longest ago is closed. Files in use, and the
// .log of each segment that is being appended to, come on top. So do those that are
// being sent: their descriptors stay open anyway, and a truncation has to cut what it sends.
type Cache struct {
	disk   disk.Disk
	limit  int
	total  int        // bounds the files that are pinned, idle or being sent; 0 is no limit
	pinned task.Int64 // active segments that stay open

	mu     task.Mutex
	open   int    // descriptors in all
	idle   Handle // ring of idle open handles, the one used last first
	idles  int    // in the ring
	closed bool
}

// Handle is one file, open or not. Its path changes when the file is renamed.
type Handle struct {
	path string // guarded by fileCache.mu, as the rest
	to   string // where it may lie already, while it is being renamed
	mode disk.Mode
	file disk.File
	refs task.Int64 // its users; it leaves and reaches 0 only under the lock, and file is fixed in between
	dead bool       // close when the last user is done, and never open again

	prev, next *Handle // in the idle ring, or nil
}

// NewHandle describes a file without opening it.
func NewHandle(path string, mode disk.Mode) Handle { return Handle{path: path, mode: mode} }

// Path is where the file is. The caller must exclude renames.
func (h *Handle) Path() string { return h.path }

// addRefs changes the number of users if there are at least so many. Readers of a pinned active
// segment therefore do not take the cache's lock.
func (h *Handle) addRefs(delta, least int64) bool {
	for n := h.refs.Load(); n >= least; n = h.refs.Load() {
		if h.refs.CompareAndSwap(n, n+delta) {
			return true
		}
	}
	return false
}

// Init prepares the cache for limit idle descriptors, and total in all.
func (c *Cache) Init(rt task.Runtime, d disk.Disk, limit, total int) {
	c.disk, c.limit, c.total = d, limit, total
	c.mu.Init(rt, "storage.fileCache")
	c.idle.prev, c.idle.next = &c.idle, &c.idle
}

// Acquire opens the file, or finds it open, and keeps it so until release.
func (c *Cache) Acquire(t *task.T, h *Handle) (disk.File, error) {
	if h.addRefs(1, 1) {
		return h.file, nil
	}
	for missed := ""; ; {
		c.mu.Lock()
		if h.file != nil {
			h.refs.Add(1)
			c.unlink(h)
			f := h.file
			c.mu.Unlock()
			return f, nil
		}
		path, mode, dead := h.path, h.mode, h.dead || c.closed
		if path == missed && h.to != "" {
			path = h.to
		}
		c.mu.Unlock()
		if dead {
			return nil, ErrClosed
		}
		f, err := c.disk.Open(t, path, mode)
		c.mu.Lock()
		if err != nil {
			renamed := h.path != path || h.to != ""
			c.mu.Unlock()
			if renamed && missed == "" && errors.Is(err, disk.ErrNotExist) {
				missed = path
				continue
			}
			return nil, err
		}
		if h.file != nil || h.dead || c.closed || h.mode != mode {
			// Somebody else was faster, or the file ended meanwhile: look again.
			c.mu.Unlock()
			if err := f.Close(t); err != nil {
				return nil, err
			}
			continue
		}
		h.file = f
		h.refs.Store(1)
		c.open++
		evicted := c.evict()
		c.mu.Unlock()
		// The caller has its file, whatever becomes of others': see release.
		_ = c.closeAll(t, evicted)
		return f, nil
	}
}

// Release ends the use that acquire began.
func (c *Cache) Release(t *task.T, h *Handle) {
	if h.addRefs(-1, 2) {
		return
	}
	c.mu.Lock()
	refs := h.refs.Add(-1)
	if refs < 0 {
		panic("storage: released more often than acquired: " + h.path)
	}
	var closing []disk.File
	if refs == 0 && h.file != nil {
		if h.dead || c.closed {
			closing = append(closing, h.file)
			h.file = nil
			c.open--
		} else {
			c.link(h)
			closing = c.evict()
		}
	}
	c.mu.Unlock()
	// Nothing is lost by a failed close of a file without unsynced data of its own.
	_ = c.closeAll(t, closing)
}

// With calls fn with the file open.
func (c *Cache) With(t *task.T, h *Handle, fn func(f disk.File) error) error {
	f, err := c.Acquire(t, h)
	if err != nil {
		return err
	}
	err = fn(f)
	c.Release(t, h)
	return err
}

// Sync makes the file durable.
func (c *Cache) Sync(t *task.T, h *Handle) error {
	return c.With(t, h, func(f disk.File) error { return f.Sync(t) })
}

// SyncUncached is sync through a descriptor of its own.
func (c *Cache) SyncUncached(t *task.T, h *Handle) error { return Sync(t, c.disk, h.path) }

// ReadWhole reads a small file without creating it.
func (c *Cache) ReadWhole(t *task.T, h *Handle) ([]byte, error) {
	c.mu.Lock()
	path := h.path
	c.mu.Unlock()
	return Read(t, c.disk, path)
}

// CreateAs creates a file that nobody else knows yet, with a suffix added to its name, and acquires it.
func (c *Cache) CreateAs(t *task.T, h *Handle, suffix string) error {
	mode := h.mode
	h.path, h.mode = h.path+suffix, disk.CreateNew
	if _, err := c.Acquire(t, h); err != nil {
		return err
	}
	h.mode = mode
	return nil
}

// Retire keeps later opens from creating the file anew, and returns its path.
func (c *Cache) Retire(h *Handle) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if h.mode == disk.Create {
		h.mode = disk.Write
	}
	return h.path
}

// FolderRenamed notes the new paths of files. It calls handles under the cache's lock.
func (c *Cache) FolderRenamed(from, to string, handles func() []*Handle) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, h := range handles() {
		h.path = to + strings.TrimPrefix(h.path, from)
	}
}

// OpenCount is the number of open descriptors.
func (c *Cache) OpenCount() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.open
}

// Drop closes the file, now or when its last user is done, and refuses to open it again.
func (c *Cache) Drop(t *task.T, h *Handle) error {
	c.mu.Lock()
	h.dead = true
	var closing []disk.File
	if h.refs.Load() == 0 && h.file != nil {
		c.unlink(h)
		closing = append(closing, h.file)
		h.file = nil
		c.open--
	}
	c.mu.Unlock()
	return c.closeAll(t, closing)
}

// Close closes all files that are idle, those of deleted segments among them, which no log
// lists any more. One in use is closed by its last user, and nothing is opened again.
func (c *Cache) Close(t *task.T) error {
	c.mu.Lock()
	c.closed = true
	var closing []disk.File
	for c.idles > 0 {
		h := c.idle.next
		c.unlink(h)
		closing = append(closing, h.file)
		h.file = nil
		c.open--
	}
	c.mu.Unlock()
	return c.closeAll(t, closing)
}

// SetMode makes the next open use the mode; an idle descriptor of another mode is closed.
func (c *Cache) SetMode(t *task.T, h *Handle, mode disk.Mode) error {
	c.mu.Lock()
	var closing []disk.File
	if h.mode != mode {
		h.mode = mode
		if h.file != nil && h.refs.Load() == 0 {
			c.unlink(h)
			closing = append(closing, h.file)
			h.file = nil
			c.open--
		}
	}
	c.mu.Unlock()
	return c.closeAll(t, closing)
}

// Rename renames the file and remembers where it went.
func (c *Cache) Rename(t *task.T, h *Handle, to string) error {
	c.mu.Lock()
	from := h.path
	h.to = to
	c.mu.Unlock()
	err := c.disk.Rename(t, from, to)
	c.mu.Lock()
	if err == nil {
		h.path = to
	}
	h.to = ""
	c.mu.Unlock()
	return err
}

// evictTries bounds how many files are looked at for one that is not being sent.
const evictTries = 8

// evict takes idle files out until the bound holds. Its caller holds the lock and closes.
func (c *Cache) evict() []disk.File { return c.evictTo(c.limit, evictTries) }

func (c *Cache) evictTo(limit, tries int) []disk.File {
	var out []disk.File
	for ; c.idles > limit && tries > 0; tries-- {
		h := c.idle.prev
		c.unlink(h)
		if h.file.HasRanges() {
			c.link(h)
			continue
		}
		out = append(out, h.file)
		h.file = nil
		c.open--
	}
	return out
}

func (c *Cache) closeAll(t *task.T, files []disk.File) error {
	var first error
	for _, f := range files {
		if err := f.Close(t); err != nil && first == nil {
			first = err
		}
	}
	return first
}

func (c *Cache) link(h *Handle) {
	h.prev, h.next = &c.idle, c.idle.next
	c.idle.next.prev, c.idle.next = h, h
	c.idles++
}

func (c *Cache) unlink(h *Handle) {
	if h.next == nil {
		return
	}
	h.prev.next, h.next.prev = h.next, h.prev
	h.prev, h.next = nil, nil
	c.idles--
}

// CloseIdle closes all files that are neither in use nor being sent.
func (c *Cache) CloseIdle(t *task.T) {
	c.mu.Lock()
	closing := c.evictTo(0, c.idles)
	c.mu.Unlock()
	_ = c.closeAll(t, closing) // see release
}

// MaySend reports whether the file may stay open for a fetch response. One fetch can name more
// partitions than there are descriptors, and must not wait for those that it holds itself.
func (c *Cache) MaySend(t *task.T, h *Handle) bool {
	fits := func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.open < c.total || h.refs.Load() > 0
	}
	if c.total <= 0 || h.refs.Load() > 0 || fits() {
		return true
	}
	c.CloseIdle(t)
	return fits()
}
