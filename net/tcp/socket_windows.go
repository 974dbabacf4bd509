package tcp

import (
	"syscall"

	"golang.org/x/sys/windows"
)

// The errors of the system's sockets, for code that uses the standard library. On Windows, they are not those of package syscall.
const (
	ErrnoInUse   = windows.WSAEADDRINUSE
	ErrnoRefused = windows.WSAECONNREFUSED
	ErrnoReset   = windows.WSAECONNRESET
)

// lostConnection lists the errors of a connection that has ended.
var lostConnection = []syscall.Errno{
	ErrnoReset, windows.WSAECONNABORTED, windows.WSAENETRESET, windows.WSAESHUTDOWN, windows.WSAETIMEDOUT, windows.ERROR_NETNAME_DELETED,
}

func bind(fd uintptr, addr syscall.Sockaddr) error { return syscall.Bind(syscall.Handle(fd), addr) }
