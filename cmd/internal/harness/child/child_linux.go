package child

import "syscall"

// Attributes gives a child its own process group. When the thread that started the child ends, the kernel
// sends the child the signal `orphaned`, unless that is 0.
func Attributes(orphaned syscall.Signal) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: orphaned}
}
