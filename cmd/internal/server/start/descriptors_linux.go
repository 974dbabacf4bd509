package start

import (
	"log/slog"
	"strconv"
	"syscall"
)

// raiseDescriptors raises the soft limit of open files to the hard limit, because partitions and connections
// need descriptors.
func raiseDescriptors(log *slog.Logger) {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil || l.Cur >= l.Max {
		return
	}
	l.Cur = l.Max
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		log.Warn("cannot raise the limit of open files", "limit", strconv.FormatUint(l.Max, 10), "error", err)
	}
}
