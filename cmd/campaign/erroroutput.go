package main

import (
	"fmt"
	"sync"
)

// errorOutputBytes limits what a report keeps of a worker's standard error.
const errorOutputBytes = 64 << 10

// errorOutput keeps the beginning of what a worker writes to its standard error during one seed. When a worker crashes or
// hangs, Go prints the reason and the running goroutine first, and then the stacks of hundreds of waiting tasks.
type errorOutput struct {
	mu      sync.Mutex
	kept    []byte
	dropped int
}

func (e *errorOutput) Write(p []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	n := min(len(p), errorOutputBytes-len(e.kept))
	e.kept = append(e.kept, p[:n]...)
	e.dropped += len(p) - n
	return len(p), nil
}

func (e *errorOutput) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()

	e.kept = e.kept[:0]
	e.dropped = 0
}

func (e *errorOutput) String() string {
	e.mu.Lock()
	defer e.mu.Unlock()

	if e.dropped == 0 {
		return string(e.kept)
	}
	return fmt.Sprintf("%s\n(%d more bytes are left out)", e.kept, e.dropped)
}
