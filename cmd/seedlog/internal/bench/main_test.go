package bench

import (
	"os"
	"testing"

	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/cmd/seedlog/internal/server"
)

// The benchmarks start brokers by running their own executable, which here is the test binary.
func TestMain(m *testing.M) {
	const runAsProgram = "SEEDLOG_TEST_IS_PROGRAM"
	if os.Getenv(runAsProgram) != "" {
		os.Exit(cli.Execute(cli.Family("seedlog", "", server.StartCommand(), server.StorageCommand())))
	}
	os.Setenv(runAsProgram, "1")
	os.Exit(m.Run())
}
