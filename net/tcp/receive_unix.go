//go:build unix

package tcp

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// receiver reads from a socket without waiting. The closure that it passes to RawConn.Read is created only
// once, in init, so that a read allocates nothing.
type receiver struct {
	p    []byte
	n    int
	poll func(fd uintptr) bool
}

func (r *receiver) init() {
	r.poll = func(fd uintptr) bool {
		r.n, _ = unix.Read(int(fd), r.p)
		return true
	}
}

// arrived reads into p the bytes that have already arrived, and returns their number. It returns 0 if there
// are none or the read fails.
func (r *receiver) arrived(raw syscall.RawConn, p []byte) int {
	r.p = p
	r.n = 0
	_ = raw.Read(r.poll)
	r.p = nil
	return max(r.n, 0)
}

// peerClosed reports whether the peer has closed the connection. It does not wait.
func peerClosed(fd uintptr) bool {
	ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: pollPeerClosed}}, 0)
	return ready > 0
}
