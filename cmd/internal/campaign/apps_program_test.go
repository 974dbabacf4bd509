package campaign_test

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"seedlog/cmd/internal/campaign/apps"
)

func TestAProgramThatLeavesOutAResultFailsTheRun(t *testing.T) {
	const drain = "; exec cat >/dev/null" // shell code that closes the script's output but keeps reading requests
	for script, want := range map[string]string{
		"true" + drain:                       ": EOF",
		`printf '{"client":'` + drain:        "unexpected EOF",
		`echo '{"client":"nobody"}'` + drain: `client "nobody" has no call in progress`,
		`echo '{"failed":true}'` + drain:     `unknown field "failed"`,
		"kill -9 $$":                         "signal: killed",
		// Every call succeeds, but no send has a result.
		`while read -r r; do r=${r#*,}; echo "{${r%%,*}}"; done`: "reported 0 results for",
	} {
		p, err := apps.StartProgram(exec.Command("sh", "-c", script))
		if err != nil {
			t.Fatal(err)
		}
		_, err = apps.Run(p, 1, time.Now(), time.Second, func(uint64, time.Duration) error { return nil })
		p.Close()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", script, err, want)
		}
	}
}
