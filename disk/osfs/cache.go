//go:build linux

package osfs

import (
	"slices"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"seedlog/disk"
)

var _ disk.CacheProber = (*file)(nil)

// noteWrite remembers the offset of the first write in the current second. Cached assumes that the bytes from
// there on are in the page cache.
func (f *file) noteWrite(off int64) {
	now := time.Now().Unix()
	if f.wroteAt.Swap(now) != now {
		f.freshFrom.Store(off)
	}
}

// Cached implements disk.CacheProber with cachestat, or with mincore before Linux 6.5.
func (f *file) Cached(off, n int64) bool {
	if off >= f.freshFrom.Load() && f.wroteAt.Load() == time.Now().Unix() {
		return true // The range was written in this second. Assuming that it is cached saves tail readers a system call.
	}
	page := int64(unix.Getpagesize())
	off, n = off/page*page, n+off%page
	pages := (n + page - 1) / page
	var stat unix.Cachestat_t
	if unix.Cachestat(uint(f.fd), &unix.CachestatRange{Off: uint64(off), Len: uint64(n)}, &stat, 0) == nil {
		return int64(stat.Cache) >= pages
	}
	return resident(f.fd, off, n, pages)
}

// resident reports whether all the pages are in memory. It maps them without touching them.
func resident(fd int, off, n, pages int64) bool {
	mapped, err := unix.Mmap(fd, off, int(n), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return true
	}
	defer unix.Munmap(mapped)
	states := make([]byte, pages)
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapped[0])), uintptr(n), uintptr(unsafe.Pointer(&states[0])))
	return errno != 0 || !slices.ContainsFunc(states, func(s byte) bool { return s&1 == 0 })
}
