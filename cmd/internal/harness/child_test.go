package harness_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"seedlog/cmd/internal/harness/child"
)

func TestARestartedProcessAppendsToItsLog(t *testing.T) {
	log := filepath.Join(t.TempDir(), "log")
	for range 2 {
		p, err := child.Start(exec.Command("sh", "-c", "echo out; echo err >&2; exit 3"), child.Options{Log: log})
		if err != nil {
			t.Fatal(err)
		}
		if killed := p.WaitOrKill(time.Minute); killed || p.ExitCode() != 3 {
			t.Errorf("killed: %v, result: %v, want exit code 3", killed, p.Wait())
		}
	}
	if text, err := os.ReadFile(log); child.LastLines(string(text), 3) != "err\nout\nerr" {
		t.Errorf("the log has %q (%v)", text, err)
	}
}

func TestTerminateKillsAProcessThatIgnoresSIGTERM(t *testing.T) {
	cmd := exec.Command("sh", "-c", "trap '' TERM; echo; exec sleep 60")
	ready, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	p, err := child.Start(cmd, child.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Kill()
	if _, err := ready.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	if err := p.Terminate(time.Millisecond); err == nil || err.Error() != "signal: killed" {
		t.Errorf("Terminate returned %v", err)
	}
}
