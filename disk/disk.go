// Package disk defines the interface to files and directories, with its concurrency rules and crash
// guarantees.
//
// A process kill loses no completed write, because the kernel has it. A power loss preserves the contents and
// sizes that [File.Sync] covered, and the names that [Disk.SyncDir] covered. Of its unsynced data, each file
// may independently keep all, none, a prefix with a torn last sector, or parts with holes. A size may become
// durable before its data, leaving zeros or garbage. An unsynced truncation or rename may be undone.
//
// After a failed Sync, the unsynced data may be lost even if a retry succeeds. The caller must stop using the
// file. Reading it proves nothing, even in a new process: only data that is written again becomes durable.
//
// Any call may block, and the process may die during any call. Several tasks may use a file at once, but the
// caller must order overlapping writes.
//
// Paths are slash-separated. In production they are those of the operating system; in the simulator each
// machine has its own tree.
package disk

import (
	"errors"
	"fmt"

	"seedlog/clock/task"
)

// Every Disk implementation returns these errors, wrapped with the path and the operation.
var (
	ErrNotExist = errors.New("no such file or directory")
	ErrExist    = errors.New("file exists")
	ErrNoSpace  = errors.New("no space left on device")
	ErrReadOnly = errors.New("read-only file system")
	ErrIO       = errors.New("input/output error")
	ErrClosed   = errors.New("file already closed")
	ErrLocked   = errors.New("locked by another process")
	ErrNotEmpty = errors.New("directory not empty")
	ErrIsDir    = errors.New("is a directory")
	// ErrTooManyFiles is EMFILE or ENFILE. The call had no effect and may be repeated.
	ErrTooManyFiles = errors.New("too many open files")
	// ErrFileTooLarge is EFBIG. errors.Is also matches it to ErrNoSpace. Any other ErrNoSpace means that the file
	// system or a quota has no blocks, inodes or directory entries left.
	ErrFileTooLarge = fmt.Errorf("%w: file too large", ErrNoSpace)
)

// InodeCounter is implemented by a Disk whose file systems may limit the number of files.
type InodeCounter interface {
	// Inodes is like Disk.Usage, but counts inodes instead of bytes. Total is 0 if the file system does not count
	// them.
	Inodes(t *task.T, path string) (Usage, error)
}

// FileSizeLimiter is implemented by a Disk whose process may have a limit on the size of a file.
type FileSizeLimiter interface {
	// FileSizeLimit is the limit in bytes, or 0 if there is none.
	FileSizeLimit() int64
}

// DescriptorLimiter is implemented by a Disk whose process has a limit of open descriptors.
type DescriptorLimiter interface {
	// DescriptorLimit is the limit for files and sockets together, or 0 if it is unknown.
	DescriptorLimit() int
}

// CaseProber is implemented by a Disk whose file systems may ignore the case of names, as is the default on macOS.
type CaseProber interface {
	// IgnoresCase reports whether the file at path, whose name is in lower case, also has that name in upper case.
	IgnoresCase(t *task.T, path string) bool
}

// IgnoresCase calls d.IgnoresCase if d is a CaseProber, and otherwise returns false.
func IgnoresCase(t *task.T, d Disk, path string) bool {
	prober, ok := d.(CaseProber)
	return ok && prober.IgnoresCase(t, path)
}

// Mode describes how a file is opened.
type Mode uint8

const (
	// Read opens an existing file for reading.
	Read Mode = iota
	// Write opens an existing file for reading and writing.
	Write
	// Create opens a file for reading and writing, creating it if necessary.
	Create
	// CreateNew is like Create, but fails with ErrExist if the file exists.
	CreateNew
)

// Info describes a file or a directory.
type Info struct {
	Name      string // the last element of the path
	Size      int64
	Dir       bool
	ModMillis int64 // wall-clock time of the last modification, in Unix milliseconds
}

// Usage is the total and free space of a file system, in bytes.
type Usage struct {
	Total, Free int64
}

// Disk is the storage of one machine.
type Disk interface {
	// Open opens a file, or returns ErrIsDir if path is a directory. A newly created file's name is durable after
	// SyncDir of its directory.
	Open(t *task.T, path string, mode Mode) (File, error)
	// Stat describes a path, or returns ErrNotExist.
	Stat(t *task.T, path string) (Info, error)
	// ReadDir returns a directory's entries, sorted by name.
	ReadDir(t *task.T, path string) ([]Info, error)
	// MkdirAll creates a directory and its parents. Each is durable after SyncDir of its parent.
	MkdirAll(t *task.T, path string) error
	// Rename moves the path `from` to the path `to`, replacing an existing file. It is atomic except on power
	// loss, and durable after SyncDir of both directories. A directory can be renamed if the new path does not
	// exist.
	Rename(t *task.T, from, to string) error
	// Remove removes a file or an empty directory. Open files stay readable.
	Remove(t *task.T, path string) error
	// SyncDir makes the names in a directory durable.
	SyncDir(t *task.T, path string) error
	// Lock creates the lock file at path, such as dir/.lock, and takes an fcntl lock on it as Kafka does. It
	// returns ErrLocked if the lock is held. Closing the result or ending the process releases it.
	Lock(t *task.T, path string) (Closer, error)
	// Usage returns the size and free space of the file system that holds path.
	Usage(t *task.T, path string) (Usage, error)
}

// Closer is like io.Closer, but Close takes the calling task.
type Closer interface {
	Close(t *task.T) error
}

// SyncSharer is implemented by the result of [Disk.Lock] if the file system can sync many files at once.
type SyncSharer interface {
	// ShareSyncs lets concurrent syncs in the lock's directory tree share one sync of the whole file system, until end is
	// called. A sync then promises what it always does. But it takes longer, and may fail because of any other file.
	// The result is nil if the file system cannot do that safely. Call end before closing the lock.
	ShareSyncs(t *task.T) (end func())
}

// Advice is a hint about the future use of a file range.
type Advice uint8

const (
	// DontNeed drops the clean cached pages of the range.
	DontNeed Advice = iota
	// WillNeed asks for the range to be read into the page cache in advance.
	WillNeed
)

// CacheProber is implemented by a File that knows what is in the page cache.
type CacheProber interface {
	// Cached reports whether all of [off, off+n) is in the page cache. The file must be open and contain that
	// range. Cached does not block, and reads no data.
	Cached(off, n int64) bool
}

// WritebackStarter is implemented by a File that can write to the device ahead of a Sync.
type WritebackStarter interface {
	// StartWriteback begins to write [off, off+n) to the device, with n > 0. It makes nothing durable. The caller
	// must treat an error as a failed Sync, because a later Sync might not report it again.
	StartWriteback(t *task.T, off, n int64) error
}

// StartWriteback calls f.StartWriteback if f is a WritebackStarter, and otherwise does nothing.
func StartWriteback(t *task.T, f File, off, n int64) error {
	if w, ok := f.(WritebackStarter); ok {
		return w.StartWriteback(t, off, n)
	}
	return nil
}

// File is an open file. All offsets are explicit; there is no position.
type File interface {
	// ReadAt reads len(p) bytes at off, or fewer with io.EOF at the end of the file.
	ReadAt(t *task.T, p []byte, off int64) (int, error)
	// WriteAt writes all of p at off, extending the file if necessary. Holes read as zeros. After an error, the
	// returned number of bytes may have been written, and the rest of the range is undefined.
	WriteAt(t *task.T, p []byte, off int64) (int, error)
	// WriteVec writes the buffers one after the other at off, in one system call if it can.
	WriteVec(t *task.T, bufs [][]byte, off int64) (int64, error)
	// Truncate sets the size. It first invalidates every unreleased [Range] that extends beyond size. Reads
	// of an invalid Range fail, and the connection that is sending it is closed.
	Truncate(t *task.T, size int64) error
	// Sync makes contents and size durable. It covers every write that returned before the call. After an error,
	// unsynced data must not be trusted. Every present and future [Range] of this File is then invalidated,
	// because the kernel may have dropped its data.
	Sync(t *task.T) error
	// Size is the current size.
	Size(t *task.T) (int64, error)
	// Advise gives the kernel a hint about the range. Errors are ignored.
	Advise(t *task.T, a Advice, off, n int64)
	// PunchHole deallocates the range, which then reads as zeros.
	PunchHole(t *task.T, off, n int64) error
	// Range pins [off, off+n) for sending. The pin keeps the descriptor open after Close.
	Range(off, n int64) *Range
	// HasRanges reports whether the file has an unreleased [Range]. Check it before closing a file that may be
	// reopened: Truncate and Sync on the new File cannot invalidate the ranges of the old one.
	HasRanges() bool
	// Close closes the file once its last Range is released. Closing neither syncs nor discards unsynced data.
	Close(t *task.T) error
	// Path is the path that the file was opened with.
	Path() string
}
