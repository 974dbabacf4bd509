package tcp

import "seedlog/net"

// SetBuffers implements net.BufferSetter. If the system refuses a size, the buffer stays as it is.
func (c *conn) SetBuffers(b net.Buffers) {
	if b.Send > 0 {
		_ = c.c.SetWriteBuffer(b.Send)
	}
	if b.Receive > 0 {
		_ = c.c.SetReadBuffer(b.Receive)
	}
}
