package tcp

import "seedlog/net"

// receiveMinBytes is the smallest receive buffer that SetBuffers asks for. SetBuffers runs after the TCP
// handshake, which has already advertised a window of up to 64 KiB. With a buffer smaller than that window,
// the connection can slow to about 100 kB/s. Asking for 32 KiB is enough, because Linux doubles the requested
// size.
const receiveMinBytes = 32 << 10

// largeBufferBytes is what ResetBuffers asks for if the system cannot size a buffer again by itself. Linux doubles
// it, after capping it at net.core.rmem_max or net.core.wmem_max.
const largeBufferBytes = 2 << 20

// SetBuffers implements net.BufferSetter. If the system refuses a size, the buffer stays as it is.
func (c *conn) SetBuffers(b net.Buffers) {
	if b.Send > 0 {
		_ = c.c.SetWriteBuffer(b.Send)
	}
	if b.Receive > 0 {
		c.tunedReceiveBytes = c.receiveBufferBytes()
		_ = c.c.SetReadBuffer(max(b.Receive, receiveMinBytes))
	}
}

// ResetBuffers implements net.BufferTuner.
func (c *conn) ResetBuffers(b net.Buffers) {
	if c.unlockBuffers(b) {
		return
	}

	if b.Send > 0 {
		_ = c.c.SetWriteBuffer(largeBufferBytes)
	}
	if b.Receive > 0 {
		_ = c.c.SetReadBuffer(largeBufferBytes)
	}
}
