//go:build linux || darwin

package osfs

import (
	"io"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"seedlog/clock/task"
	"seedlog/disk"
)

// file is an open file. Its descriptor is closed only once Close was called, all calls have returned and all
// ranges are released. Otherwise a call could use a descriptor that now belongs to another file.
type file struct {
	fd    int
	path  string
	adm   *admission
	pins  disk.Pins
	syncs SyncMeter

	wroteAt   atomic.Int64 // the time of the last write, in Unix seconds
	freshFrom atomic.Int64 // the file offset of the first write in the second wroteAt; Cached assumes that such new data is cached

	mu     sync.Mutex
	users  int  // calls in progress
	closed bool // Close was called
	unpin  bool // Close was called, and every disk.Range of the file has been released
	done   bool // the descriptor is closed
}

var (
	_ disk.Pinned     = (*file)(nil)
	_ disk.Descriptor = (*file)(nil)
)

// Path is the path the file was opened with.
func (f *file) Path() string { return f.path }

// FD returns the descriptor, for use with sendfile. The caller must hold a disk.Range of the file, which keeps
// the descriptor open.
func (f *file) FD() int { return f.fd }

// Admit waits for a slot under the directory tree's limit on concurrent system calls. A connection calls it
// before sendfile.
func (f *file) Admit(t *task.T) { f.adm.enter(t) }

// Release frees the slot that Admit took.
func (f *file) Release() { f.adm.leave() }

// begin registers a call on the file, and waits for a slot under the limit on concurrent system calls. It
// returns false after Close. Reads through a Range do not call begin, because the Range keeps the descriptor
// open.
func (f *file) begin(t *task.T) bool {
	f.mu.Lock()
	if f.closed {
		f.mu.Unlock()
		return false
	}
	f.users++
	f.mu.Unlock()
	f.adm.enter(t)
	return true
}

func (f *file) end() {
	f.adm.leave()
	f.mu.Lock()
	f.users--
	last := f.lastLocked()
	f.mu.Unlock()
	if last {
		closeFD(f.fd)
	}
}

// lastLocked reports whether the descriptor is now unused, so that the caller must close it. It returns true
// only once.
func (f *file) lastLocked() bool {
	if f.done || !f.unpin || f.users > 0 {
		return false
	}
	f.done = true
	return true
}

// ReadAt reads until p is full or the file ends.
func (f *file) ReadAt(t *task.T, p []byte, off int64) (int, error) {
	if !f.begin(t) {
		return 0, fail("read", f.path, unix.EBADF)
	}
	n, err := f.pread(p, off)
	f.end()
	return n, err
}

// ReadPinned is the ReadAt that a disk.Range uses. It works even after Close, because the Range keeps the
// descriptor open.
func (f *file) ReadPinned(t *task.T, p []byte, off int64) (int, error) {
	f.adm.enter(t)
	n, err := f.pread(p, off)
	f.adm.leave()
	return n, err
}

func (f *file) pread(p []byte, off int64) (int, error) {
	n := 0
	for n < len(p) {
		m, err := unix.Pread(f.fd, p[n:], off+int64(n))
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return n, fail("read", f.path, err)
		}
		if m == 0 {
			return n, io.EOF
		}
		n += m
	}
	return n, nil
}

// WriteAt writes all of p.
func (f *file) WriteAt(t *task.T, p []byte, off int64) (int, error) {
	if !f.begin(t) {
		return 0, fail("write", f.path, unix.EBADF)
	}
	n, err := f.pwrite(p, off)
	f.noteWrite(off)
	f.end()
	return n, err
}

func (f *file) pwrite(p []byte, off int64) (int, error) {
	n := 0
	for n < len(p) {
		m, err := unix.Pwrite(f.fd, p[n:], off+int64(n))
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return n, fail("write", f.path, err)
		}
		if m == 0 {
			return n, fail("write", f.path, unix.EIO)
		}
		n += m
	}
	return n, nil
}

// WriteVec writes the buffers one after the other.
func (f *file) WriteVec(t *task.T, bufs [][]byte, off int64) (int64, error) {
	if !f.begin(t) {
		return 0, fail("write", f.path, unix.EBADF)
	}
	n, err := f.pwritev(bufs, off)
	f.end()
	return n, err
}

// Truncate invalidates every disk.Range that extends beyond size, and then truncates the file.
func (f *file) Truncate(t *task.T, size int64) error {
	f.pins.CutAbove(t, size)
	if !f.begin(t) {
		return fail("truncate", f.path, unix.EBADF)
	}
	err := retry(func() error { return unix.Ftruncate(f.fd, size) })
	f.end()
	if err != nil {
		return fail("truncate", f.path, err)
	}
	return nil
}

// Sync makes the data and the size durable.
func (f *file) Sync(t *task.T) error {
	if !f.begin(t) {
		return fail("sync", f.path, unix.EBADF)
	}
	began := time.Now()
	err := f.adm.sync(t, f.fd, syncData)
	if f.syncs != nil {
		f.syncs.SyncDone(time.Since(began))
	}
	f.end()
	if err != nil {
		f.pins.CutAll()
		return fail("sync", f.path, err)
	}
	return nil
}

// Size returns the file's size.
func (f *file) Size(t *task.T) (int64, error) {
	if !f.begin(t) {
		return 0, fail("stat", f.path, unix.EBADF)
	}
	var st unix.Stat_t
	err := retry(func() error { return unix.Fstat(f.fd, &st) })
	f.end()
	if err != nil {
		return 0, fail("stat", f.path, err)
	}
	return st.Size, nil
}

// Advise gives the kernel a hint about the range.
func (f *file) Advise(t *task.T, a disk.Advice, off, n int64) {
	if !f.begin(t) {
		return
	}
	advise(f.fd, a, off, n)
	f.end()
}

// PunchHole deallocates a range.
func (f *file) PunchHole(t *task.T, off, n int64) error {
	if n <= 0 {
		return nil
	}
	if !f.begin(t) {
		return fail("punch hole", f.path, unix.EBADF)
	}
	err := retry(func() error { return f.punchHole(off, n) })
	f.end()
	if err != nil {
		return fail("punch hole", f.path, err)
	}
	return nil
}

// Range returns a reference to n bytes at offset off. The descriptor stays open until the reference is
// released.
func (f *file) Range(off, n int64) *disk.Range { return f.pins.New(f, off, n) }

// HasRanges reports whether the file has an unreleased disk.Range.
func (f *file) HasRanges() bool { return f.pins.Any() }

// Close makes further calls fail. The descriptor stays open until all calls in progress have returned and all
// ranges are released. If closing the descriptor is put off for that reason, its error is discarded.
func (f *file) Close(t *task.T) error {
	f.mu.Lock()
	if f.closed {
		f.mu.Unlock()
		return fail("close", f.path, unix.EBADF)
	}
	f.closed = true
	f.mu.Unlock()
	var err error
	f.pins.Close(func() {
		f.mu.Lock()
		f.unpin = true
		last := f.lastLocked()
		f.mu.Unlock()
		if last {
			err = closeFD(f.fd)
		}
	})
	if err != nil {
		return fail("close", f.path, err)
	}
	return nil
}
