package localnode

import (
	"fmt"
	"os/exec"
	"slices"

	"seedlog/cmd/port"
)

// FreeAddress returns a free host:port on the loopback interface.
func FreeAddress() (string, error) {
	at, err := port.Free(1)
	return fmt.Sprint("127.0.0.1:", at), err
}

// StandaloneCommand returns the command of a single node, which needs no settings file and formats dir itself.
// The program is the seedlog binary, optionally behind a wrapper that executes its arguments.
func StandaloneCommand(program []string, addr, dir string, settings ...string) *exec.Cmd {
	args := slices.Concat(program[1:], []string{"start", "--data-dir", dir, "--listen", addr})
	for _, setting := range settings {
		args = append(args, "--set", setting)
	}
	return exec.Command(program[0], args...)
}
