package osfs

import (
	"golang.org/x/sys/unix"

	"seedlog/disk"
)

// errDamaged is the errno that macOS returns for a damaged file system or device.
const errDamaged = unix.EDEVERR

// syncData uses F_FULLFSYNC, because fsync on macOS leaves the data in the drive's cache. It falls back to
// fsync only on a file system that lacks F_FULLFSYNC, such as SMB.
func syncData(fd int) error {
	_, err := unix.FcntlInt(uintptr(fd), unix.F_FULLFSYNC, 0)
	if err == unix.ENOTSUP {
		return unix.Fsync(fd)
	}
	return err
}

func syncDir(fd int) error { return syncData(fd) }

// macOS has no syncfs.
func canSyncFileSystem(int) bool { return false }

func syncFileSystem(int) error { return unix.ENOTSUP }

// lockFile uses flock, which on macOS also conflicts with POSIX locks.
func lockFile(fd int) error { return unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB) }

func blockSize(st *unix.Statfs_t) int64 { return int64(st.Bsize) }

// advise drops the hint: macOS has no posix_fadvise.
func advise(int, disk.Advice, int64, int64) {}

// noteWrite does nothing. On Linux it records writes for disk.CacheProber, which files on macOS do not
// implement.
func (f *file) noteWrite(int64) {}

// punchHole frees the blocks that lie entirely within the range, because F_PUNCHHOLE accepts only whole
// blocks. It overwrites the rest of the range with zeros.
func (f *file) punchHole(off, n int64) error {
	var st unix.Stat_t
	if err := unix.Fstat(f.fd, &st); err != nil || off >= st.Size {
		return err
	}
	block := int64(st.Blksize)
	end := off + min(n, st.Size-off)
	from := min((off+block-1)/block*block, end)
	to := max(end/block*block, from)
	if _, err := f.pwrite(make([]byte, from-off), off); err != nil {
		return err
	}
	if _, err := f.pwrite(make([]byte, end-to), to); err != nil || from == to {
		return err
	}
	// F_PUNCHHOLE takes an fpunchhole_t, which package unix lacks. Pass an fstore_t instead, whose first fields
	// have the same layout.
	return unix.FcntlFstore(uintptr(f.fd), unix.F_PUNCHHOLE, &unix.Fstore_t{Offset: from, Length: to - from})
}

func (f *file) pwritev(bufs [][]byte, off int64) (total int64, err error) {
	for _, b := range bufs {
		n, err := f.pwrite(b, off+total)
		total += int64(n)
		if err != nil {
			return total, err
		}
	}
	return total, nil
}
