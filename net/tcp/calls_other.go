//go:build !linux

package tcp

import (
	stdnet "net"
	"syscall"
)

// withDirectCalls returns c, because only Linux has stable system call numbers.
func withDirectCalls(c stdnet.Conn, _ syscall.RawConn) stdnet.Conn { return c }
