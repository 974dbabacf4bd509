package tcp

import "seedlog/net"

// receiveMinBytes, which Linux doubles, holds the window that the handshake has offered. With a smaller buffer,
// a connection that is already established can fall to about 100 kB/s.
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
