package main

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// devProgram returns a command that runs a shell script under chaos, with seedlog as $0. At the end of the
// test it checks that no temporary file is left.
//
// The scripts start `sleep` in the background. It inherits the output pipe, so a test that reads to the end of
// the output finishes only if dev has killed the whole process group.
func devProgram(t *testing.T, flags, script string) *exec.Cmd {
	cmd, tmp := seedlogCommand(t.Context(), t, strings.Fields("dev --chaos --nodes 1 --chaos-faults throttling "+flags)...), t.TempDir()
	cmd.Args = append(cmd.Args, "--", "sh", "-c", "sleep 1000 & "+script, cmd.Path)
	cmd.Env = append(os.Environ(), "TMPDIR="+tmp)
	t.Cleanup(func() {
		if left, err := os.ReadDir(tmp); len(left) > 0 || err != nil {
			t.Errorf("dev left %v (%v)", left, err)
		}
	})
	return cmd
}

func TestDevRunsAProgram(t *testing.T) {
	t.Parallel()
	const create = `"$0" topic create t -b $SEEDLOG_BOOTSTRAP_SERVERS; `
	for _, c := range []struct {
		flags, script string
		code          int
		want          []string
	}{
		{"--seeds 4-5 --chaos-interval 1h", create + `[ $SEEDLOG_SEED = '5' ]`, 1, []string{
			"seed 4: FAILED: the program failed: exit status 1", "seed 5: passed", "ended before any fault", "failed seeds: 1 of 2",
			"throttling --chaos-interval 1h --seed 4 -- sh -c 'sleep", `= '\''5'\'' ]' `,
		}},
		{"--timeout 100ms", "wait", 1, []string{"time limit of 100ms", "never connected"}},
		{"--ui 127.0.0.1:0 --set num.partitons=3", create, 0, []string{"console: http://127.0.0.1:", `unknown setting "num.partitons"`}},
		{"--expect-at-least-once t:u", create, 1, []string{"report: unverifiable-expectation", "FAILED: the report has findings"}},
		{"--kill-program 1 --chaos-interval 50ms", `[ $SEEDLOG_RESTARTS = 1 ] && exit; ` + create + `echo x | "$0" produce t -b $SEEDLOG_BOOTSTRAP_SERVERS; wait`, 0,
			[]string{"kill the program", "report: no findings"}},
	} {
		dev := devProgram(t, c.flags, c.script)
		out, _ := dev.CombinedOutput()
		for _, want := range c.want {
			if dev.ProcessState.ExitCode() != c.code || !strings.Contains(string(out), want) {
				t.Errorf("%s: %v, want exit code %d and %q:\n%s", c.flags, dev.ProcessState, c.code, want, out)
			}
		}
	}
}

func TestDevEndsItsProgramWhenInterrupted(t *testing.T) {
	t.Parallel()
	dev := devProgram(t, "--seeds 1-9", "echo started; wait")
	out, err := dev.StdoutPipe()
	if err != nil || dev.Start() != nil {
		t.Fatal("cannot start dev: ", err)
	}
	for lines := bufio.NewScanner(out); lines.Scan() && lines.Text() != "started"; {
	}
	_ = dev.Process.Signal(os.Interrupt)
	rest, _ := io.ReadAll(out)
	if _ = dev.Wait(); dev.ProcessState.ExitCode() != 130 || len(rest) > 0 {
		t.Errorf("dev ended with %v, and printed %q", dev.ProcessState, rest)
	}
}

func TestDevRefusesProgramsThatCannotRun(t *testing.T) {
	for flags, want := range map[string]string{
		"-- true":                              "needs --chaos",
		"--chaos true":                         `unexpected argument "true"`,
		"--chaos --":                           "name a command",
		"--chaos -- ./missing":                 "cannot run the program",
		"--chaos --seeds 1-2":                  "a command after --",
		"--chaos --seeds 2-1 -- true":          "FIRST-LAST",
		"--chaos --seeds 1-2 --seed 1 -- true": "--seed does not work with --seeds",
		"--chaos --data-dir . -- true":         "must be new or empty",
		"--chaos --expect-exactly-once a":      "IN:OUT",
		"--chaos --expect-exactly-once a:a":    "two topics",
	} {
		expectError(t, 2, append([]string{"dev"}, strings.Fields(flags)...), want)
	}
}
