package repocheck

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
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
	sourceFile := regexp.MustCompile("`((?:clock|cmd|net|node|storage|wheel)/[\\w/]+\\.go)`")
	for _, page := range []string{"docs/internals/architecture.md", "docs/internals/architecture-reference.md"} {
		for _, name := range sourceFile.FindAllStringSubmatch(readFile(t, page), -1) {
			if _, err := os.Stat(name[1]); err != nil {
				t.Errorf("%s: %v", page, err)
			}
		}
	}
}

// The scenarios' names are read from their source, because importing them would link the whole simulator into this test.
func TestTheArchitecturePageNamesScenariosThatExist(t *testing.T) {
	var source strings.Builder
	for _, name := range projectFiles(t, os.DirFS("scenarios")) {
		if path.Ext(name) == ".go" && !strings.HasSuffix(name, "_test.go") {
			source.WriteString(readFile(t, path.Join("scenarios", name)))
		}
	}

	const page = "docs/internals/architecture.md"
	rows := regexp.MustCompile("(?m)\\.go` \\| `([\\w-]+)` \\|$").FindAllStringSubmatch(readFile(t, page), -1)
	if len(rows) == 0 {
		t.Fatalf("%s has no table of files and scenarios", page)
	}
	for _, row := range rows {
		if !regexp.MustCompile(`Name: "` + row[1] + `",\s+Doc:`).MatchString(source.String()) {
			t.Errorf("%s: there is no scenario %s", page, row[1])
		}
	}
}

// Error messages, help texts, comments and the Helm chart send people to pages of the manual.
func TestAddressesInCodeResolve(t *testing.T) {
	for _, problem := range brokenAddresses(t, os.DirFS(".")) {
		t.Error(problem)
	}
}

func TestBrokenAddressesAreReported(t *testing.T) {
	files := fstest.MapFS{
		"docs/disks.md": {Data: []byte("# Disks\n## A disk is full\n")},
		"main.go":       {Data: []byte(`errors.New("see docs/disks.md#a-disk-is-full, or docs/gone.md.")`)},
		"values.yaml":   {Data: []byte("# docs/disks.md#renamed\n")},
	}
	want := []string{"main.go: docs/gone.md: no such file", "values.yaml: docs/disks.md#renamed: no such heading"}
	if diff := cmp.Diff(want, brokenAddresses(t, files)); diff != "" {
		t.Errorf("broken addresses (-want +got):\n%s", diff)
	}
}

// brokenAddresses checks the paths of pages, with their anchors, in source and deployment files. It leaves out Go tests,
// which make up pages.
func brokenAddresses(t *testing.T, files fs.FS) (problems []string) {
	t.Helper()
	address := regexp.MustCompile(`docs/[\w/-]+\.md(#[\w-]+)?`)
	extensions := words(".go .py .js .mjs .ts .java .html .json .yaml .tpl .txt .service .properties")
	for _, name := range projectFiles(t, files) {
		if !slices.Contains(extensions, path.Ext(name)) || strings.HasSuffix(name, "_test.go") {
			continue
		}

		source, err := fs.ReadFile(files, name)
		if err != nil {
			t.Fatal(err)
		}
		for _, link := range address.FindAllString(string(source), -1) {
			if problem := checkLink(t, files, "README.md", link); problem != "" {
				problems = append(problems, fmt.Sprintf("%s: %s: %s", name, link, problem))
			}
		}
	}
	return problems
}

func TestTableCellsAreShort(t *testing.T) {
	for _, problem := range longCells(t, archiveFiles(t)) {
		t.Errorf("%s; use prose or numbered steps", problem)
	}
}

func TestLongTableCellsAreReported(t *testing.T) {
	table := "| A | B |\n|---|---|\n| " + strings.Repeat("fits ", 39) + "| " + strings.Repeat("long ", 40) + "|\n"
	files := fstest.MapFS{
		"docs/written.md":  {Data: []byte(table)},
		"docs/example.md":  {Data: []byte("```\n" + table + "```\n")},
		"docs/settings.md": {Data: []byte(table)},
	}
	want := []string{`docs/written.md: the table cell "long long long long long ..." has 40 words`}
	if diff := cmp.Diff(want, longCells(t, files)); diff != "" {
		t.Errorf("long cells (-want +got):\n%s", diff)
	}
}

// longCells finds the paragraphs in the tables of written pages. In a narrow column, such a cell fills the screen.
func longCells(t *testing.T, files fs.FS) (problems []string) {
	t.Helper()
	const maxWords = 39
	generated := words("docs/apis.md docs/commands.md docs/events.md docs/settings.md")
	for _, name := range projectFiles(t, files) {
		if path.Ext(name) != ".md" || slices.Contains(generated, name) {
			continue
		}

		for _, cell := range readMarkdown(t, files, name).cells {
			if text := strings.Fields(cell); len(text) > maxWords {
				problems = append(problems, fmt.Sprintf(`%s: the table cell "%s ..." has %d words`, name, strings.Join(text[:5], " "), len(text)))
			}
		}
	}
	return problems
}

func TestReleaseNotesBeginWithRequiredActions(t *testing.T) {
	releases := strings.Split(readFile(t, "CHANGELOG.md"), "\n## ")[1:]
	if len(releases) < 2 {
		t.Fatalf("CHANGELOG.md has %d releases", len(releases))
	}

	// Nobody upgrades to the oldest release.
	for _, notes := range releases[:len(releases)-1] {
		version, _, _ := strings.Cut(notes, "\n")
		_, sections, _ := strings.Cut(notes, "\n### ")
		if !strings.HasPrefix(sections, "Required actions\n") {
			t.Errorf(`CHANGELOG.md: the first section of %s must be "Required actions", even if it only says "None."`, version)
		}
	}
}
