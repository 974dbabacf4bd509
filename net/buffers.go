package net

// Buffers are the sizes of a socket's buffers, in bytes. The system chooses those that are 0.
type Buffers struct {
	Send, Receive int
}

// BufferSetter is implemented by a Conn whose buffers can be sized.
type BufferSetter interface {
	SetBuffers(Buffers)
}

// Apply sizes the buffers of a connection, if it has any. The system may limit them.
func (b Buffers) Apply(c Conn) {
	if s, ok := c.(BufferSetter); ok && b != (Buffers{}) {
		s.SetBuffers(b)
	}
}
