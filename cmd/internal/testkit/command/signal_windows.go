package command

import (
	"errors"
	"syscall"
)

const sigStop, sigContinue syscall.Signal = 0, 0

var errUnsupported = errors.New("the test of a command needs the signals of Linux or macOS; on Windows, use WSL")

func (g *Group) signal(syscall.Signal) bool { return false }
