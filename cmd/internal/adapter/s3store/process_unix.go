//go:build unix

package s3store

import (
	"context"
	"errors"
	"os/exec"
	"syscall"
	"time"

	"github.com/google/shlex"
)

// NewCommand implements processcreds.NewCommandBuilder. When ctx ends, the command and its children are killed.
func (p credentialProcess) NewCommand(ctx context.Context) (*exec.Cmd, error) {
	args, err := shlex.Split(string(p))
	if err != nil || len(args) == 0 {
		return nil, errors.New("credential_process is empty or has an unclosed quote")
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	return cmd, nil
}
