//go:build linux || darwin

package osfs

import (
	"path"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"seedlog/clock/task"
	"seedlog/disk"
)

// ReadDir lists a directory, sorted by name. An entry that is removed during the call is left out.
func (d *Disk) ReadDir(t *task.T, name string) ([]disk.Info, error) {
	adm := d.admission(name)
	adm.enter(t)
	defer adm.leave()
	fd, err := openRetry(name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC)
	if err != nil {
		return nil, fail("read directory", name, err)
	}
	defer closeFD(fd)
	names, err := readNames(fd)
	if err != nil {
		return nil, fail("read directory", name, err)
	}
	slices.Sort(names)
	infos := make([]disk.Info, 0, len(names))
	for _, n := range names {
		var st unix.Stat_t
		err := retry(func() error { return unix.Fstatat(fd, n, &st, 0) })
		if err == unix.ELOOP || err == unix.EACCES || err == unix.ENOTDIR { // the entry is a symbolic link that cannot be followed, so describe the link itself
			err = retry(func() error { return unix.Fstatat(fd, n, &st, unix.AT_SYMLINK_NOFOLLOW) })
		}
		switch err {
		case nil:
			infos = append(infos, info(n, &st))
		case unix.ENOENT:
		default:
			return nil, fail("stat", path.Join(name, n), err)
		}
	}
	return infos, nil
}

// IgnoresCase implements disk.CaseProber. It does not compare inode numbers, because FUSE gives each spelling its own.
func (d *Disk) IgnoresCase(t *task.T, name string) bool {
	dir := path.Dir(name)
	upper := strings.ToUpper(path.Base(name))
	if _, err := d.Stat(t, path.Join(dir, upper)); err != nil {
		return false
	}
	entries, _ := d.ReadDir(t, dir) // without a list, the usual reason for the second name is assumed
	return !slices.ContainsFunc(entries, func(in disk.Info) bool { return in.Name == upper })
}

// Lock locks a directory tree, and gives it a separate limit on concurrent system calls.
//
// The lock belongs to the open file description. It excludes the POSIX locks of other processes, including a
// JVM's. Unlike a POSIX lock, it also excludes a second Lock in this process, and survives the closing of
// other descriptors of the file.
func (d *Disk) Lock(t *task.T, name string) (disk.Closer, error) {
	d.addTree(path.Dir(path.Clean(name)))
	adm := d.admission(name)
	adm.enter(t)
	defer adm.leave()
	fd, err := openRetry(name, unix.O_RDWR|unix.O_CREAT|unix.O_CLOEXEC)
	if err != nil {
		return nil, fail("lock", name, err)
	}
	err = retry(func() error { return lockFile(fd) })
	if err != nil {
		closeFD(fd)
		if err == unix.EAGAIN || err == unix.EACCES {
			err = &mapped{disk.ErrLocked, err}
		}
		return nil, fail("lock", name, err)
	}
	return &lock{fd: fd, path: name, adm: adm}, nil
}

type lock struct {
	path string
	adm  *admission
	mu   sync.Mutex
	fd   int // -1 when closed
}

// Close releases the lock.
func (l *lock) Close(*task.T) error {
	l.mu.Lock()
	fd := l.fd
	l.fd = -1
	l.mu.Unlock()
	if fd < 0 {
		return fail("close", l.path, unix.EBADF)
	}
	if err := closeFD(fd); err != nil {
		return fail("close", l.path, err)
	}
	return nil
}
