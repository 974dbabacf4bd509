package bench

import (
	"os"
	"testing"

	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/cmd/seedlog/internal/start"
	"seedlog/cmd/seedlog/internal/storagecmd"
)

// The benchmarks start brokers by running their own executable, which here is the test binary.
func TestMain(m *testing.M) {
	const runAsProgram = "SEEDLOG_TEST_IS_PROGRAM"
	if os.Getenv(runAsProgram) != "" {
		os.Exit(cli.Execute(cli.Family("seedlog", "", start.Command(), storagecmd.Command())))
	}
	os.Setenv(runAsProgram, "1")
	os.Exit(m.Run())
}
