//go:build unix

package tcp

import "syscall"

// The errors of the system's sockets, for code that uses the standard library. On Windows, they are not those of package syscall.
const (
	ErrnoInUse   = syscall.EADDRINUSE
	ErrnoRefused = syscall.ECONNREFUSED
	ErrnoReset   = syscall.ECONNRESET
)

// lostConnection lists the errors of a connection that has ended. ETIMEDOUT comes from a TCP keep-alive, and not from the caller's deadline.
var lostConnection = []syscall.Errno{ErrnoReset, syscall.EPIPE, syscall.ETIMEDOUT}

func bind(fd uintptr, addr syscall.Sockaddr) error { return syscall.Bind(int(fd), addr) }
