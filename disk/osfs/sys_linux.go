package osfs

import (
	"cmp"
	"unsafe"

	"golang.org/x/sys/unix"

	"seedlog/disk"
)

// errDamaged is the Linux-specific errno for a damaged file system or device.
const errDamaged = unix.EUCLEAN

func syncData(fd int) error { return unix.Fdatasync(fd) }

func syncDir(fd int) error { return unix.Fsync(fd) }

func lockFile(fd int) error {
	return unix.FcntlFlock(uintptr(fd), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK, Whence: unix.SEEK_SET})
}

func blockSize(st *unix.Statfs_t) int64 { return cmp.Or(int64(st.Frsize), int64(st.Bsize)) }

func advise(fd int, a disk.Advice, off, n int64) {
	advice := unix.FADV_DONTNEED
	if a == disk.WillNeed {
		advice = unix.FADV_WILLNEED
	}
	unix.Fadvise(fd, off, n, advice)
}

func (f *file) punchHole(off, n int64) error {
	return unix.Fallocate(f.fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, n)
}

// iovBatch is how many buffers go into one pwritev; the array lives on the stack.
const iovBatch = 64

func (f *file) pwritev(bufs [][]byte, off int64) (int64, error) {
	var total int64
	skip := 0 // bytes of bufs[0] that are written
	for {
		for len(bufs) > 0 && skip == len(bufs[0]) {
			bufs = bufs[1:]
			skip = 0
		}
		if len(bufs) == 0 {
			return total, nil
		}
		var iov [iovBatch]unix.Iovec
		k := fillIovec(&iov, bufs, skip)
		pos := off + total
		r, _, errno := unix.Syscall6(unix.SYS_PWRITEV, uintptr(f.fd), uintptr(unsafe.Pointer(&iov[0])),
			uintptr(k), uintptr(pos), uintptr(pos>>32), 0) // the high word matters only on 32-bit systems
		if errno == unix.EINTR {
			continue
		}
		if errno != 0 {
			return total, fail("write", f.path, errno)
		}
		if r == 0 {
			return total, fail("write", f.path, unix.EIO)
		}
		total += int64(r)
		for m := int(r); m > 0; {
			if left := len(bufs[0]) - skip; m >= left {
				m -= left
				bufs = bufs[1:]
				skip = 0
			} else {
				skip += m
				m = 0
			}
		}
	}
}

func fillIovec(iov *[iovBatch]unix.Iovec, bufs [][]byte, skip int) int {
	k := 0
	for i, b := range bufs {
		if i == 0 {
			b = b[skip:]
		}
		if len(b) == 0 {
			continue
		}
		if k == iovBatch {
			break
		}
		iov[k].Base = &b[0]
		iov[k].SetLen(len(b))
		k++
	}
	return k
}
