package tiering

import (
	"seedlog/clock/task"
	"seedlog/node/internal/remote/remotelog"
)

// bufferBytes fits a chunk whose last batch has the default maximum size.
const bufferBytes = remotelog.ChunkBytes + 1<<20 + 4<<10

// buffers is a pool of download buffers. Reusing them avoids the cost of zeroing and garbage collection.
type buffers struct {
	mu   task.Mutex
	free [][]byte
}

// get returns a buffer of n bytes, which is not zeroed.
func (b *buffers) get(n int64) []byte {
	if n < bufferBytes/2 || n > bufferBytes {
		return make([]byte, n)
	}
	var buf []byte
	b.mu.Lock()
	if last := len(b.free) - 1; last >= 0 {
		buf, b.free[last], b.free = b.free[last], nil, b.free[:last]
	}
	b.mu.Unlock()
	if buf == nil {
		buf = make([]byte, bufferBytes)
	}
	return buf[:n]
}

// put adds buf, which the get method returned, to the pool.
func (b *buffers) put(buf []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if cap(buf) == bufferBytes {
		b.free = append(b.free, buf)
	}
}

// release leaves the unused buffers to the garbage collector.
func (b *buffers) release() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.free = nil
}
