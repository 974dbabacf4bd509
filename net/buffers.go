package net

// Buffers holds the sizes of a socket's buffers, in bytes. A size of 0 leaves the choice to the operating
// system.
type Buffers struct {
	Send, Receive int
}

// BufferSetter is implemented by a Conn whose buffers can be sized.
type BufferSetter interface {
	SetBuffers(Buffers)
}

// Apply sets the buffer sizes of c, if c is a BufferSetter. The operating system may cap them.
func (b Buffers) Apply(c Conn) {
	if s, ok := c.(BufferSetter); ok && b != (Buffers{}) {
		s.SetBuffers(b)
	}
}
