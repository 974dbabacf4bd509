package tcp

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// receiver reads from a socket without waiting. Its callback is made once, so that a read allocates nothing.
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

// arrived returns how many bytes it read into p: 0 if none have arrived, or on an error.
func (r *receiver) arrived(raw syscall.RawConn, p []byte) int {
	r.p, r.n = p, 0
	_ = raw.Read(r.poll)
	r.p = nil
	return max(r.n, 0)
}
