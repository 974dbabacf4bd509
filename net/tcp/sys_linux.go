package tcp

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	msgMore     = unix.MSG_MORE
	useSendfile = true
	// briefBytes is the size up to which a transfer is not announced to Go's scheduler. Sockets never block, and
	// the scheduler would otherwise wake another thread for many calls that are about to return.
	briefBytes = 128 << 10
)

// sendmsg sends the buffers of msg, whose total size is at most n.
func sendmsg(fd uintptr, msg *unix.Msghdr, n int, flags uintptr) (uintptr, unix.Errno) {
	if n > briefBytes {
		sent, _, errno := unix.Syscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(msg)), flags)
		return sent, errno
	}
	sent, _, errno := unix.RawSyscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(msg)), flags)
	return sent, errno
}

// receive uses recvfrom, which skips the file system's checks that precede a read.
func receive(fd uintptr, p []byte) (int, unix.Errno) {
	if len(p) > briefBytes {
		n, _, errno := unix.Syscall6(unix.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)), 0, 0, 0)
		return int(n), errno
	}
	n, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)), 0, 0, 0)
	return int(n), errno
}
