package cli

import "golang.org/x/sys/windows"

// IsClosedPipe reports whether a write failed because the reader of the pipe has gone.
func IsClosedPipe(err error) bool {
	return isAny(err, windows.ERROR_BROKEN_PIPE, windows.ERROR_NO_DATA, windows.ERROR_PIPE_NOT_CONNECTED)
}

// readerIsGone is always false, because Windows cannot poll a pipe. The next write finds out.
func readerIsGone(descriptor) bool { return false }
