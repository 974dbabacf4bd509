package tcp

// This file has the socket calls of Linux. Small ones are direct: they do not tell Go's scheduler.
//
// The scheduler assumes that any system call may block. It wakes its monitor thread for the call, and that thread gives the
// caller's processor to another one if the call takes some tens of microseconds. A socket of Go never blocks, so those
// switches only cost time. Calls that touch a file, including sendfile, can wait for a disk and must not be made this way.

import (
	"io"
	stdnet "net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	msgMore        = unix.MSG_MORE
	useSendfile    = true
	pollPeerClosed = unix.POLLRDHUP
)

// directBytes is the size up to which a call is direct. The garbage collector must wait for a direct call to return.
const directBytes = 128 << 10

func sendmsg(fd uintptr, msg *unix.Msghdr, flags uintptr) (n uintptr, errno unix.Errno) {
	size := 0
	for _, v := range unsafe.Slice(msg.Iov, msg.Iovlen) {
		size += int(v.Len)
	}

	if size > directBytes {
		n, _, errno = unix.Syscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(msg)), flags)
	} else {
		n, _, errno = unix.RawSyscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(msg)), flags)
	}
	return n, errno
}

// directConn is a connection whose small reads and writes are direct. One read and one write may run at a time.
type directConn struct {
	stdnet.Conn
	raw     syscall.RawConn
	in, out directCall
}

func withDirectCalls(c stdnet.Conn, raw syscall.RawConn) stdnet.Conn {
	d := &directConn{Conn: c, raw: raw}
	d.in = directCall{name: "read", number: unix.SYS_READ, attempt: d.in.try}
	d.out = directCall{name: "write", number: unix.SYS_WRITE, attempt: d.out.try}
	return d
}

func (d *directConn) Read(p []byte) (int, error) {
	if len(p) == 0 || len(p) > directBytes {
		return d.Conn.Read(p)
	}

	d.in.p = p
	n, err := d.in.result(d.raw.Read(d.in.attempt))
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

func (d *directConn) Write(p []byte) (int, error) {
	if len(p) == 0 || len(p) > directBytes {
		return d.Conn.Write(p)
	}

	d.out.p = p
	n, err := d.out.result(d.raw.Write(d.out.attempt))
	if n == len(p) || err != nil {
		return n, err
	}
	rest, err := d.Conn.Write(p[n:]) // the socket's buffer is full, so this write waits anyway
	return n + rest, err
}

// directCall is the read or the write of a directConn.
type directCall struct {
	name    string
	number  uintptr
	attempt func(fd uintptr) bool // try, bound once so that a call allocates nothing

	p     []byte
	n     uintptr
	errno unix.Errno
}

// try makes the system call. It returns false if the socket is not ready.
func (c *directCall) try(fd uintptr) bool {
	for {
		c.n, _, c.errno = unix.RawSyscall(c.number, fd, uintptr(unsafe.Pointer(&c.p[0])), uintptr(len(c.p)))
		if c.errno != unix.EINTR {
			return c.errno != unix.EAGAIN
		}
	}
}

// result ends the call, given the error of the wait for the socket. Its errors have the standard library's types.
func (c *directCall) result(waitErr error) (int, error) {
	c.p = nil
	switch {
	case waitErr != nil:
		return 0, waitErr
	case c.errno != 0:
		return 0, &stdnet.OpError{Op: c.name, Net: "tcp", Err: os.NewSyscallError(c.name, c.errno)}
	}
	return int(c.n), nil
}
