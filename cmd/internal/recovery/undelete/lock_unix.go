//go:build unix

package undelete

import (
	"os"
	"syscall"
)

// tryLock locks an open folder until it is closed. It fails with EWOULDBLOCK if another run has the lock.
func tryLock(dir *os.File) error {
	return syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
}
