package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"seedlog/cmd/internal/backoff"
)

// descriptor is a stream that the operating system knows.
type descriptor interface{ Fd() uintptr }

// Stdout is the standard output of all commands. It remembers a failed write, so that no command succeeds after it has
// lost output, as on a full disk. It is safe for concurrent use.
type Stdout struct {
	failure      atomic.Pointer[error]
	begun, ended atomic.Int64 // count the writes
}

// Fd returns the file descriptor.
func (*Stdout) Fd() uintptr { return os.Stdout.Fd() }

func (s *Stdout) Write(b []byte) (int, error) {
	s.begun.Add(1)
	defer s.ended.Add(1)
	n, err := os.Stdout.Write(b)
	if err != nil && !IsClosedPipe(err) { // a reader that closes the pipe wants no more
		s.failure.CompareAndSwap(nil, new(err))
	}
	return n, err
}

// ExitCode returns the exit code of the process, given that of its command.
func (s *Stdout) ExitCode(code int) int {
	if failure := s.failure.Load(); failure != nil && code == 0 {
		fmt.Fprintln(os.Stderr, "seedlog: the command has done its work, but its output is incomplete:", *failure)
		return 1
	}
	return code
}

// blockedMax is how long an interrupted command waits for a write to a full pipe.
const blockedMax = 3 * time.Second

// ExitIfBlocked ends the process if a write to out stays blocked after ctx has ended. A write to a pipe that nobody reads
// cannot be cancelled, so the command would ignore the signal. The caller must call stop before it cancels ctx itself.
func ExitIfBlocked(ctx context.Context, out io.Writer) (stop func() bool) {
	return context.AfterFunc(ctx, func() {
		for s, ok := out.(*Stdout); ok; {
			begun := s.begun.Load()
			time.Sleep(blockedMax)
			if s.ended.Load() < begun {
				os.Exit(130) // without a message, because standard error may be the same pipe
			}
		}
	})
}

// UntilClosed returns a context that ends with the cause syscall.EPIPE when the reader of out has gone. A command that has
// nothing to write would not notice that otherwise.
func UntilClosed(parent context.Context, out io.Writer) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	if f, ok := out.(descriptor); ok {
		go func() {
			for backoff.Sleep(ctx, 100*time.Millisecond) {
				if readerIsGone(f) {
					cancel(syscall.EPIPE)
				}
			}
		}()
	}
	return ctx, func() { cancel(nil) }
}
