//go:build unix

package command

import "syscall"

const sigStop, sigContinue = syscall.SIGSTOP, syscall.SIGCONT

var errUnsupported error

// signal reports whether the group has a process.
func (g *Group) signal(s syscall.Signal) bool { return syscall.Kill(-g.leader.PID(), s) == nil }
