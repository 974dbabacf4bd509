package main

import (
	"flag"
	"os"
	"testing"
)

// runAsProgram is the environment variable that makes the test binary run main instead of the tests.
const runAsProgram = "SEEDLOG_TEST_IS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(runAsProgram) != "" {
		main()
		return
	}
	os.Setenv(runAsProgram, "1") // child processes inherit the variable, so they run main instead of the tests
	// The parallel tests mostly wait for timeouts and other processes, so run four even on fewer cores.
	_ = flag.Set("test.parallel", "4")
	os.Exit(m.Run())
}
