package conn

import (
	"cmp"

	"seedlog/net"
)

const (
	// tunedSocketBytes is roughly the memory of a busy socket whose buffers the kernel sizes.
	tunedSocketBytes = 8 << 20
	// fixedBufferBytes is the buffer size of other sockets. Linux doubles the value, which gives the size that a
	// receive buffer starts with. A smaller buffer would drop packets that the TCP handshake has already allowed,
	// and the client would pause for seconds before it sends them again.
	fixedBufferBytes = 64 << 10
)

// buffersOf returns the socket buffers of a listener's nth open connection, counting from 1. A cgroup may charge
// socket buffers to the process, and they fill up whenever requests wait for memory. So if SocketBytes is set,
// only the first connections get buffers that the kernel may enlarge.
func (c *Config) buffersOf(n int64) net.Buffers {
	if c.SocketBytes == 0 || n*tunedSocketBytes <= c.SocketBytes {
		return c.Buffers
	}
	return net.Buffers{Send: cmp.Or(c.Buffers.Send, fixedBufferBytes), Receive: cmp.Or(c.Buffers.Receive, fixedBufferBytes)}
}

// sizeBuffers sets the socket buffers of a connection that was just accepted.
func (s *server) sizeBuffers(nc net.Conn) {
	s.mu.Lock()
	open := len(s.conns)
	s.mu.Unlock()
	s.cfg.buffersOf(int64(open) + 1).Apply(nc)
}
