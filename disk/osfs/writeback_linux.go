package osfs

import (
	"golang.org/x/sys/unix"

	"seedlog/clock/task"
	"seedlog/disk"
)

var _ disk.WritebackStarter = (*file)(nil)

// StartWriteback implements disk.WritebackStarter with sync_file_range. It passes no SYNC_FILE_RANGE_WAIT_*
// flag, because waiting would consume the file's writeback errors, and the next fsync would not report them.
func (f *file) StartWriteback(t *task.T, off, n int64) error {
	if !f.begin(t) {
		return fail("writeback", f.path, unix.EBADF)
	}
	err := retry(func() error { return unix.SyncFileRange(f.fd, off, n, unix.SYNC_FILE_RANGE_WRITE) })
	f.end()
	switch err {
	case nil, unix.ENOSYS, unix.EOPNOTSUPP, unix.EPERM, unix.EINVAL, unix.ENOMEM:
		// These errors mean only that writeback did not start, for example because a sandbox lacks the call. No data
		// was lost, so ignore them.
		return nil
	}
	f.pins.CutAll()
	return fail("writeback", f.path, err)
}
