package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestALongStackDumpKeepsTheRunningGoroutine(t *testing.T) {
	const cause = "SIGQUIT: quit\n\ngoroutine 7 [running]:\n"

	var output errorOutput
	fmt.Fprint(&output, cause)
	for id := range 100_000 {
		fmt.Fprintf(&output, "goroutine %d [coroutine]:\n", id)
	}

	text := output.String()
	if !strings.HasPrefix(text, cause) || !strings.HasSuffix(text, "left out)") || len(text) > 2*errorOutputBytes {
		t.Errorf("the report has %d bytes, and begins with %.60q", len(text), text)
	}

	output.reset()
	if text := output.String(); text != "" {
		t.Errorf("the next seed begins with %.60q", text)
	}
}
