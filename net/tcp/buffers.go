package tcp

import "seedlog/net"

// receiveMinBytes is the smallest receive buffer that SetBuffers asks for. Linux doubles the value, and the
// result holds the window that the TCP handshake has already offered. With a smaller buffer, an established
// connection can slow to about 100 kB/s.
const receiveMinBytes = 32 << 10

// SetBuffers implements net.BufferSetter. If the system refuses a size, the buffer stays as it is.
func (c *conn) SetBuffers(b net.Buffers) {
	if b.Send > 0 {
		_ = c.c.SetWriteBuffer(b.Send)
	}
	if b.Receive > 0 {
		_ = c.c.SetReadBuffer(max(b.Receive, receiveMinBytes))
	}
}
