//go:build unix

package cli

import (
	"errors"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// IsClosedPipe reports whether a write failed because the reader of the pipe has gone.
func IsClosedPipe(err error) bool { return errors.Is(err, syscall.EPIPE) }

func readerIsGone(f descriptor) bool {
	polled := []unix.PollFd{{Fd: int32(f.Fd())}}
	if runtime.GOOS == "darwin" {
		polled[0].Events = unix.POLLOUT // macOS reports a hang-up only to a caller that waits for some event
	}
	_, err := unix.Poll(polled, 0)
	return err == nil && polled[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
}
