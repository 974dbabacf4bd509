package repocheck

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestTheNoticesCoverEachLinkedModule(t *testing.T) {
	text, err := os.ReadFile("THIRD_PARTY_NOTICES")
	if err != nil {
		t.Fatal(err)
	}
	notices := string(text)

	for _, system := range []string{"linux", "darwin", "windows"} {
		list := exec.Command("go", "list", "-deps", "-f", "{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}\n{{end}}{{end}}", "./cmd/seedlog")
		list.Env = append(os.Environ(), "GOOS="+system, "CGO_ENABLED=0")
		list.Stderr = t.Output()
		out, err := list.Output()
		if err != nil || len(out) == 0 {
			t.Fatalf("listing the modules for %s: %v", system, err)
		}

		for _, line := range slices.Compact(slices.Sorted(strings.Lines(string(out)))) {
			module, _, _ := strings.Cut(line, " ")
			if !strings.Contains(notices, "  "+line) || !strings.Contains(notices, "\n"+module+"/") {
				t.Errorf("THIRD_PARTY_NOTICES lacks %s: run .ci/notices", strings.TrimSpace(line))
			}
		}
	}
}
