package s3store

import (
	"context"
	"os/exec"

	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
)

// NewCommand implements processcreds.NewCommandBuilder as the SDK does, with cmd.exe.
func (p credentialProcess) NewCommand(ctx context.Context) (*exec.Cmd, error) {
	return processcreds.DefaultNewCommandBuilder{Args: []string{string(p)}}.NewCommand(ctx)
}
