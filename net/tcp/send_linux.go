package tcp

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	msgMore        = unix.MSG_MORE
	useSendfile    = true
	pollPeerClosed = unix.POLLRDHUP
)

func sendmsg(fd uintptr, msg *unix.Msghdr, flags uintptr) (uintptr, unix.Errno) {
	n, _, errno := unix.Syscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(msg)), flags)
	return n, errno
}
