package child

import "syscall"

// Attributes gives a child its own process group. It ignores its argument, because macOS cannot signal a child
// when its parent dies.
func Attributes(syscall.Signal) *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
