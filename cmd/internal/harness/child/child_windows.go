package child

import "syscall"

// Attributes gives a child its own process group. It ignores its argument, because Windows cannot signal a child
// when its parent dies.
func Attributes(syscall.Signal) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}
