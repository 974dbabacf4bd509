package bench

import (
	"os"
	"runtime/pprof"
	"testing"

	"seedlog/cmd/internal/cli"
	"seedlog/cmd/internal/recovery/storagecmd"
	"seedlog/cmd/internal/server/start"
)

// The benchmarks start brokers by running their own executable, which here is the test binary.
func TestMain(m *testing.M) {
	const runAsProgram = "SEEDLOG_TEST_IS_PROGRAM"
	if os.Getenv(runAsProgram) != "" {
		os.Exit(runProgram())
	}
	os.Setenv(runAsProgram, "1")
	os.Exit(m.Run())
}

// runProgram runs a command. If SEEDLOG_TEST_PROFILE_DIR is set, a node writes its CPU profile there.
func runProgram() (exitCode int) {
	if dir := os.Getenv("SEEDLOG_TEST_PROFILE_DIR"); dir != "" && os.Args[1] == "start" {
		f, err := os.CreateTemp(dir, "node-*.out")
		if err != nil {
			panic(err)
		}
		defer f.Close()
		if err := pprof.StartCPUProfile(f); err != nil {
			panic(err)
		}
		defer pprof.StopCPUProfile()
	}
	return cli.Execute(cli.Family("seedlog", "", start.Command(), storagecmd.Command(), Command()))
}
