package localnode

import (
	"os"
	"os/exec"
	"slices"
	"time"

	"seedlog/cmd/internal/harness/child"
)

// Broker is a broker's process, with the address, the data directory and the log that it keeps across restarts.
type Broker struct {
	*child.Process // replaced at each start

	Addr, Dir string // only [Broker.StartStandalone] passes these to the process
	Log       string // the path of the file to which each process appends its output
}

// Start starts a command that runs the broker. It does not wait until the broker accepts requests.
func (b *Broker) Start(cmd *exec.Cmd) error {
	p, err := child.Start(cmd, child.Options{Log: b.Log})
	if err != nil {
		return err // the last process stays, so that a deferred Kill still works
	}
	b.Process = p
	return nil
}

// StartStandalone starts a single node, which needs no settings file and formats its directory itself.
// The program is the seedlog binary, optionally behind a wrapper that executes its arguments.
func (b *Broker) StartStandalone(program []string, settings ...string) error {
	args := slices.Concat(program[1:], []string{"start", "--data-dir", b.Dir, "--listen", b.Addr})
	for _, setting := range settings {
		args = append(args, "--set", setting)
	}
	return b.Start(exec.Command(program[0], args...))
}

// AwaitExit waits for the process to exit, and kills it after the timeout. It returns the exit code and the last line of the log.
func (b *Broker) AwaitExit(timeout time.Duration) (code int, line string) {
	b.WaitOrKill(timeout)
	return b.ExitCode(), b.LogTail(1)
}

// Output returns the whole log, or the error from reading it.
func (b *Broker) Output() string {
	text, err := os.ReadFile(b.Log)
	if err != nil {
		return err.Error()
	}
	return string(text)
}
