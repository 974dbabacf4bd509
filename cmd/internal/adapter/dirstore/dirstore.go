// Package dirstore is an object store in a local directory, which several processes may share.
//
// An object is a plain file at its key's path, so copying the directory into an S3 bucket gives an equivalent
// store. A Put writes and syncs a temporary file in the target's directory. Then, holding a flock on that
// directory, it checks its condition and renames the file. An object's version consists of the file's inode,
// size and modification time, and each Put makes that time later than the previous one.
package dirstore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
)

// Store implements objstore.Store on a directory. Its calls block the task's goroutine, so a call can overrun
// its deadline if the file system hangs.
type Store struct {
	root     string
	readOnly bool
}

var _ objstore.Store = (*Store)(nil)

// New returns the store in root. While root does not exist, calls fail with objstore.ErrNoBucket.
func New(root string) *Store { return &Store{root: filepath.Clean(root)} }

// NewReadOnly is like New, but the store never changes or syncs a file, so it works on read-only media. Put and
// Delete fail with objstore.ErrDenied.
func NewReadOnly(root string) *Store { return &Store{root: filepath.Clean(root), readOnly: true} }

func (s *Store) path(key string) string { return filepath.Join(s.root, filepath.FromSlash(key)) }

// Get implements objstore.Store.
func (s *Store) Get(t *task.T, key string, off int64, p []byte, until clock.Instant) (n int, info objstore.Info, err error) {
	defer wrap(&err, "get", key)
	if err := s.begin(t, until, objstore.CheckGet(key, off)); err != nil {
		return 0, info, err
	}
	f, err := os.Open(s.path(key))
	if absent(err) {
		return 0, info, objstore.ErrNotExist
	} else if err != nil {
		return 0, info, osError(err)
	}
	defer f.Close()
	stat, err := f.Stat()
	if err != nil {
		return 0, info, osError(err)
	}
	if stat.IsDir() {
		return 0, info, objstore.ErrNotExist
	}
	n, err = f.ReadAt(p, off)
	if err != nil && err != io.EOF {
		return 0, info, osError(err)
	}
	// Sync the directory, because the caller may assume that an object it has read is durable, and the Put that
	// renamed the file may not have synced the directory yet.
	if off == 0 && !s.readOnly {
		if err := syncDir(filepath.Dir(f.Name())); err != nil && !absent(err) {
			return 0, info, osError(err)
		}
	}
	return n, infoOf(key, stat), nil
}

// Delete implements objstore.Store.
func (s *Store) Delete(t *task.T, key string, until clock.Instant) (err error) {
	defer wrap(&err, "delete", key)
	if s.readOnly {
		return objstore.ErrDenied
	}
	if err := s.begin(t, until, objstore.CheckKey(key)); err != nil {
		return err
	}
	path := s.path(key)
	dir, err := os.Open(filepath.Dir(path))
	if absent(err) {
		return nil
	} else if err != nil {
		return osError(err)
	}
	defer dir.Close()
	err = locked(t, dir, until, func() error {
		if version, _, err := current(path); err != nil || version == "" {
			return err
		}
		return osError(os.Remove(path))
	})
	if err == nil {
		err = osError(dir.Sync())
	}
	s.prune(dir.Name())
	return err
}

// prune removes dir if it is empty, and then each parent directory that has become empty. It never removes the
// store's root.
func (s *Store) prune(dir string) {
	for dir != s.root && syscall.Rmdir(dir) == nil {
		dir = filepath.Dir(dir)
	}
}

// begin runs the checks that start every call. Its last argument is the result of validating the call's
// arguments, and is returned if it is not nil. Otherwise begin checks that the root directory exists and that
// the deadline has not passed.
func (s *Store) begin(t *task.T, until clock.Instant, invalid error) error {
	if invalid != nil {
		return invalid
	}
	if stat, err := os.Stat(s.root); absent(err) || (err == nil && !stat.IsDir()) {
		return fmt.Errorf("%w: %s is not a directory", objstore.ErrNoBucket, s.root)
	}
	return expired(t, until)
}

func expired(t *task.T, until clock.Instant) error {
	if t.Stopping() || t.Now() >= until {
		return objstore.ErrTimeout
	}
	return nil
}

const lockRetry = time.Millisecond

// locked runs fn while holding a flock on dir. The kernel releases the lock if the process dies.
func locked(t *task.T, dir *os.File, until clock.Instant, fn func() error) error {
	fd := int(dir.Fd())
	for {
		err := syscall.Flock(fd, syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			defer syscall.Flock(fd, syscall.LOCK_UN)
			return fn()
		}
		if err != syscall.EWOULDBLOCK && err != syscall.EINTR {
			return osError(&fs.PathError{Op: "flock", Path: dir.Name(), Err: err})
		}
		t.Sleep(min(until, t.Now().Add(lockRetry)))
		if err := expired(t, until); err != nil {
			return err
		}
	}
}

// current returns the version and modification time of a file. The version is empty if the file does not
// exist.
func current(path string) (objstore.Version, time.Time, error) {
	stat, err := os.Stat(path)
	if absent(err) || (err == nil && stat.IsDir()) {
		return "", time.Time{}, nil
	} else if err != nil {
		return "", time.Time{}, osError(err)
	}
	return infoOf("", stat).Version, stat.ModTime(), nil
}

func infoOf(key string, stat fs.FileInfo) objstore.Info {
	version := fmt.Sprintf("%x-%x-%x", stat.Sys().(*syscall.Stat_t).Ino, stat.Size(), stat.ModTime().UnixNano())
	return objstore.Info{Key: key, Size: stat.Size(), Version: objstore.Version(version), ModMillis: stat.ModTime().UnixMilli()}
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	return dir.Sync()
}

func absent(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) }

// osError maps an operating system error to an objstore error.
func osError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		return fmt.Errorf("%w: %v", objstore.ErrDenied, err)
	}
	return fmt.Errorf("%w: %v", objstore.ErrUnavailable, err)
}

func wrap(err *error, op, key string) {
	if *err != nil {
		*err = fmt.Errorf("%s %s: %w", op, key, *err)
	}
}
