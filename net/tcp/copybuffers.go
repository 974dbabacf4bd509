package tcp

import (
	"sync"
	"sync/atomic"
)

const (
	// copyBytes is the buffer size for writes that cannot use sendfile.
	copyBytes = 128 << 10
	// smallCopyBytes is the buffer size once Config.CopyMemoryBytes is used up. It fills one TLS record.
	smallCopyBytes = 16 << 10
	// largeWriteBytes is the memory of a write with a large buffer: the plaintext and its TLS records.
	largeWriteBytes = 2 * copyBytes
)

var (
	copyPool      = sync.Pool{New: func() any { return new([copyBytes]byte) }}
	smallCopyPool = sync.Pool{New: func() any { return new([smallCopyBytes]byte) }}
)

// copyBuffers lends buffers to writes. A write keeps its buffer for as long as the peer does not read, so other
// writes must not wait for that memory. They get small buffers instead, and make more system calls.
type copyBuffers struct {
	limit int64        // Config.CopyMemoryBytes
	used  atomic.Int64 // counted only if there is a limit
}

func (b *copyBuffers) get() []byte {
	if b.limit > 0 && b.used.Add(largeWriteBytes) > b.limit {
		b.used.Add(-largeWriteBytes)
		return smallCopyPool.Get().(*[smallCopyBytes]byte)[:]
	}
	return copyPool.Get().(*[copyBytes]byte)[:]
}

func (b *copyBuffers) put(buf []byte) {
	if len(buf) == smallCopyBytes {
		smallCopyPool.Put((*[smallCopyBytes]byte)(buf))
		return
	}
	copyPool.Put((*[copyBytes]byte)(buf))
	if b.limit > 0 {
		b.used.Add(-largeWriteBytes)
	}
}
