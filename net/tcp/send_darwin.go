package tcp

import (
	"errors"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	msgMore = 0 // macOS has no MSG_MORE flag
	// File ranges are copied: sendfile on macOS can send a part and fail, which fileStep does not expect.
	useSendfile    = false
	pollPeerClosed = unix.POLLHUP // macOS has no POLLRDHUP
)

// sendmsg goes through the C library, because macOS has no stable system call numbers.
func sendmsg(fd uintptr, msg *unix.Msghdr, flags uintptr) (uintptr, unix.Errno) {
	buffers := make([][]byte, 0, maxVec)
	for _, v := range unsafe.Slice(msg.Iov, msg.Iovlen) {
		buffers = append(buffers, unsafe.Slice(v.Base, v.Len))
	}
	n, err := unix.SendmsgBuffers(int(fd), buffers, nil, nil, int(flags))
	if err != nil {
		errno := unix.EIO
		errors.As(err, &errno)
		return 0, errno
	}
	return uintptr(n), 0
}
