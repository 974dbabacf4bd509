package repocheck

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

func readFile(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestEveryAlertLinksToItsRunbook(t *testing.T) {
	const runbooks = "docs/runbooks.md"
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert       string
				Annotations map[string]string
			}
		}
	}
	if err := yaml.Unmarshal([]byte(readFile(t, "deploy/monitoring/rules.yaml")), &file); err != nil {
		t.Fatal(err)
	}
	archive := archiveFiles(t)
	alerts := map[string]bool{}
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			if rule.Alert == "" {
				continue
			}
			alerts[rule.Alert] = true
			link := rule.Annotations["runbook_url"]
			if want := runbooks + "#" + strings.ToLower(rule.Alert); link != want {
				t.Errorf("%s has runbook_url %q, want %q", rule.Alert, link, want)
			} else if problem := checkLink(t, archive, "README.md", link); problem != "" {
				t.Errorf("%s: link to %s: %s", rule.Alert, link, problem)
			}
		}
	}
	for _, heading := range regexp.MustCompile(`(?m)^### (.*)`).FindAllStringSubmatch(readFile(t, runbooks), -1) {
		if !alerts[heading[1]] {
			t.Errorf("%s has a section for %s, which is no alert", runbooks, heading[1])
		}
	}
}

func TestTheIndexLinksToEveryDecision(t *testing.T) {
	links := readMarkdown(t, os.DirFS("."), "docs/decisions/README.md").links
	pages, err := filepath.Glob("docs/decisions/[0-9]*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("found no decisions: %v", err)
	}
	for _, page := range pages {
		if !slices.Contains(links, path.Base(page)) {
			t.Errorf("docs/decisions/README.md lacks %s", page)
		}
	}
}

// The manual cannot link to source files, so the link check does not cover them.
func TestTheArchitecturePagesNameFilesThatExist(t *testing.T) {
	sourceFile := regexp.MustCompile("`((?:clock|net|node|storage)/[\\w/]+\\.go)`")
	for _, page := range []string{"docs/internals/architecture.md", "docs/internals/architecture-reference.md"} {
		for _, name := range sourceFile.FindAllStringSubmatch(readFile(t, page), -1) {
			if _, err := os.Stat(name[1]); err != nil {
				t.Errorf("%s: %v", page, err)
			}
		}
	}
}
