package tcp

import (
	"time"

	"golang.org/x/sys/unix"

	"seedlog/net"
)

// The bits of the socket option SO_BUF_LOCK. Setting a buffer's size sets its bit, which stops the kernel from sizing it.
const (
	sendLocked    = 1
	receiveLocked = 2
)

// control calls f with the socket's descriptor, unless the connection is closed.
func (c *conn) control(f func(fd int)) {
	_ = c.raw.Control(func(fd uintptr) { f(int(fd)) })
}

func (c *conn) receiveBufferBytes() (n int) {
	c.control(func(fd int) { n, _ = unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF) })
	return n
}

// unlockBuffers lets the kernel size the buffers that b has fixed. It reports whether the kernel can, which needs Linux 5.14.
func (c *conn) unlockBuffers(b net.Buffers) (ok bool) {
	c.control(func(fd int) {
		locks, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BUF_LOCK)
		if err != nil {
			return
		}
		if b.Send > 0 {
			locks &^= sendLocked
		}
		if b.Receive > 0 {
			locks &^= receiveLocked
		}
		ok = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BUF_LOCK, locks) == nil

		// The kernel enlarges a receive buffer only when a round trip brings more bytes than any earlier one. A
		// buffer that has been shrunk would therefore stay small. A low-water mark makes the kernel enlarge it at
		// once, and unlike SO_RCVBUF it neither locks the size nor is capped by net.core.rmem_max.
		if ok && b.Receive > 0 {
			_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVLOWAT, c.tunedReceiveBytes/2)
			_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVLOWAT, 1)
		}
	})
	return ok
}

// QueuedBytes implements net.BufferTuner.
func (c *conn) QueuedBytes() (n int) {
	c.control(func(fd int) {
		unread, _ := unix.IoctlGetUint32(fd, unix.SIOCINQ)
		unacknowledged, _ := unix.IoctlGetUint32(fd, unix.SIOCOUTQ)
		n = int(unread) + int(unacknowledged)
	})
	return n
}

// RoundTrip implements net.BufferTuner.
func (c *conn) RoundTrip() (d time.Duration) {
	c.control(func(fd int) {
		// Min_rtt has all bits set until there is a sample. The smoothed time is 0 then, and otherwise not lower.
		if info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			d = time.Duration(min(info.Min_rtt, info.Rtt)) * time.Microsecond
		}
	})
	return d
}

// LimitUnsent implements net.UnsentLimiter.
func (c *conn) LimitUnsent(bytes int) {
	c.control(func(fd int) { _ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) })
}
