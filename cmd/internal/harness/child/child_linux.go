package child

import "syscall"

// Attributes gives a child its own process group. The child receives the signal when the thread that started
// it ends.
func Attributes(orphaned syscall.Signal) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: orphaned}
}
