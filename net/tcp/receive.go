package tcp

import (
	"io"
	"syscall"

	"golang.org/x/sys/unix"
)

// receiver reads from a plaintext socket. The closure that it passes to RawConn.Read is created only once, in
// init, so that a read allocates nothing.
type receiver struct {
	p     []byte
	waits bool
	n     int
	errno unix.Errno
	poll  func(fd uintptr) bool
}

func (r *receiver) init() {
	r.poll = func(fd uintptr) bool {
		for {
			if r.n, r.errno = receive(fd, r.p); r.errno != unix.EINTR {
				return r.errno != unix.EAGAIN || !r.waits
			}
		}
	}
}

// read reads into p. If no bytes have arrived, it waits for some, or else fails with EAGAIN.
func (r *receiver) read(raw syscall.RawConn, p []byte, wait bool) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	r.p, r.waits = p, wait
	err := raw.Read(r.poll)
	r.p = nil
	switch {
	case err != nil:
		return 0, err
	case r.errno != 0:
		return 0, r.errno
	case r.n == 0:
		return 0, io.EOF
	}
	return r.n, nil
}
