package conn

import (
	"cmp"

	"seedlog/net"
)

const (
	// tunedSocketBytes is roughly the memory of a busy socket whose buffers the kernel sizes.
	tunedSocketBytes = 8 << 20
	// fixedBufferMin and fixedBufferMax bound the size of other sockets' buffers. The maximum is Kafka's default.
	fixedBufferMin, fixedBufferMax = 32 << 10, 100 << 10
)

// buffersOf returns the socket buffers of a listener's nth open connection, counting from 1. A cgroup may charge
// socket buffers to the process, and they fill up whenever requests wait for memory. So if SocketBytes is set,
// only the first connections get buffers that the kernel may enlarge.
func (c *Config) buffersOf(n int64) net.Buffers {
	if c.SocketBytes == 0 || n*tunedSocketBytes <= c.SocketBytes {
		return c.Buffers
	}
	size := int(min(max(c.SocketBytes/n/2, fixedBufferMin), fixedBufferMax)) // Linux doubles the requested size
	return net.Buffers{Send: cmp.Or(c.Buffers.Send, size), Receive: cmp.Or(c.Buffers.Receive, size)}
}

// sizeBuffers sets the socket buffers of a connection that was just accepted.
func (s *server) sizeBuffers(nc net.Conn) {
	s.mu.Lock()
	open := len(s.conns)
	s.mu.Unlock()
	s.cfg.buffersOf(int64(open) + 1).Apply(nc)
}
