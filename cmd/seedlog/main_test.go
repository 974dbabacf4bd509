package main

import (
	"flag"
	"os"
	"testing"

	"seedlog/cmd/internal/cli"
	"seedlog/cmd/internal/testsize"
)

// runAsProgram is the environment variable that makes the test binary run main instead of the tests.
const runAsProgram = "SEEDLOG_TEST_IS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(runAsProgram) != "" {
		main()
		return
	}
	os.Setenv(runAsProgram, "1") // child processes inherit the variable, so they run main instead of the tests
	for _, name := range []string{cli.BrokersVariable, cli.ConfigVariable, cli.RegistryVariable, cli.ProfileVariable} {
		os.Unsetenv(name)
	}
	os.Setenv(cli.ProfileDirVariable, os.DevNull) // the tests must not reach the cluster of the user's current profile
	// The parallel tests mostly wait for timeouts and other processes, so run eight even on fewer cores.
	parallel := "8"
	if testsize.Full() {
		parallel = "4" // the full sizes, here and in the packages that run meanwhile, leave less CPU time
	}
	_ = flag.Set("test.parallel", parallel)
	os.Exit(m.Run())
}
