package osfs

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// readNames reads one directory stream to its end. On macOS, unix.ReadDirent opens a new stream for each call and skips
// as many entries as it has returned, so it can miss or repeat names while the directory changes.
func readNames(fd int) ([]string, error) {
	own, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	dir := os.NewFile(uintptr(own), "")
	defer dir.Close()
	names, err := dir.Readdirnames(0)
	if errno, ok := errors.AsType[unix.Errno](err); ok {
		return nil, errno
	}
	return names, err
}
