package realrun

import (
	"strings"
	"testing"

	"seedlog/cmd/internal/testsize"
)

func TestFranzGoSeesTheContractUnderChaos(t *testing.T) {
	testsize.FullOnly(t)
	if err := ContractCommand([]string{"-client", "franz-go", "-duration", "5s"}); err != nil {
		t.Error(err)
	}
}

func TestContractRefusesWhatItCannotRun(t *testing.T) {
	for args, want := range map[string]string{
		"-client sarama":  "use franz-go, java or librdkafka",
		"-binary seedlog": "-binary needs -client java or librdkafka",
		"-duration 0":     "must be positive",
		"java":            "unexpected argument",
		"-client java":    "only in the repository's root",
	} {
		err := ContractCommand(append([]string{"-out", t.TempDir()}, strings.Fields(args)...))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", args, err, want)
		}
	}
}
