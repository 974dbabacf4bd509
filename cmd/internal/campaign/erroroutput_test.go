package campaign

import (
	"fmt"
	"strings"
	"testing"
)

func TestALongStackDumpKeepsTheRunningGoroutine(t *testing.T) {
	const running = "goroutine 9 gp=0x1 m=0 [running]:\nmain.spin()\n"

	var output errorOutput
	fmt.Fprint(&output, "SIGQUIT: quit\n\n")
	for id := range 10_000 {
		fmt.Fprintf(&output, "goroutine %d gp=0x1 m=nil [coroutine, 2 minutes]:\nmain.wait()\n\n", id)
		if id == 5000 {
			fmt.Fprint(&output, running, "\n")
		}
	}

	text := output.String()
	if !strings.HasPrefix(text, "SIGQUIT: quit\n\n"+running) || !strings.HasSuffix(text, "left out)") || len(text) > 2*reportedOutputBytes {
		t.Errorf("the report has %d bytes, and begins with %.100q", len(text), text)
	}

	output.reset()
	if text := output.String(); text != "" {
		t.Errorf("the next seed begins with %.60q", text)
	}
}

func TestAWorkersDeathHasAReasonWithoutNumbers(t *testing.T) {
	for written, want := range map[string]string{
		"seed 4 cluster\n": "",
		"runtime: goroutine stack exceeds 1000000000-byte limit\nfatal error: stack overflow\n": "fatal error: stack overflow",
		"panic: bad offset 17 at 0xc0001f\n\ngoroutine 1 [running]:\n":                          "panic: bad offset _ at _",
	} {
		var output errorOutput
		fmt.Fprint(&output, written)
		if got := output.reason(); got != want {
			t.Errorf("after %q, the reason is %q, want %q", written, got, want)
		}
	}
}
