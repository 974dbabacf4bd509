package config

import "strconv"

const kernelSizes = " With -1 or the default, the kernel sizes it."

// SocketBuffers holds the sizes of a socket's buffers, in bytes. A size of 0 lets the kernel choose.
type SocketBuffers struct {
	Send, Receive int
}

// ListenerBuffers returns the socket buffers of accepted connections.
func (c *Config) ListenerBuffers() SocketBuffers {
	return SocketBuffers{Send: c.bufferBytes("socket.send.buffer.bytes"), Receive: c.bufferBytes("socket.receive.buffer.bytes")}
}

// FetcherBuffers returns the socket buffers of a follower's connections to its leaders.
func (c *Config) FetcherBuffers() SocketBuffers {
	return SocketBuffers{Receive: c.bufferBytes("replica.socket.receive.buffer.bytes")}
}

// bufferBytes returns the buffer size in the named setting, or 0 to let the kernel choose. It returns 0 even
// if the setting is explicitly set to Kafka's default. Kafka's sample configurations set that value, and a
// fixed buffer of that size would limit a connection to about 1 MB/s at a round trip of 100 ms.
func (c *Config) bufferBytes(name string) int {
	if n := c.num(name); n > 0 && strconv.FormatInt(n, 10) != BrokerDef(name).Default {
		return int(n)
	}
	return 0
}
