package mutant

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"seedlog/sim/mutantswitch"
)

func TestEachDrawnMutantMakesItsChangeAndNoOther(t *testing.T) {
	const root, dir = "../../../..", "cmd/internal/campaign/mutant/testdata/drawn"
	list, err := mutantsOfPackage(root, dir)
	if err != nil {
		t.Fatal(err)
	}
	files, _, err := Switched(root, list)
	if err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(t.TempDir(), "drawn")
	if err := files.Build(root, "-o", binary, "./"+dir); err != nil {
		t.Fatal(err)
	}

	got := make(map[string]string)
	for _, m := range append(list, new(Mutant)) {
		cmd := exec.Command(binary)
		cmd.Env = []string{mutantswitch.Variable + "=" + m.Name}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("%s: %v", m.Doc, err)
		}
		_, what, _ := strings.Cut(m.Doc, " ")
		got[what] = strings.TrimSpace(string(out))
	}
	want := map[string]string{
		"":                                "6 false",
		"takes as false: err != nil":      "6 false",
		"takes as true: n > 1 && n <= 4":  "15 true",
		"takes as false: n > 1 && n <= 4": "0 true",
		"takes as true: n > 1":            "7 true",
		"takes as true: n <= 4":           "14 true",
		"moves the bound of: n > 1":       "7 true",
		"moves the bound of: n <= 4":      "2 true",
		"drops: total += n":               "0 true",

		"drops: fmt.Println(total, mutantswitch.Ran())": "",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestADrawSinceACommitHasOnlyNewLinesAndNamesSurviveThem(t *testing.T) {
	root := t.TempDir()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	write := func(name, content string) {
		check(nil, os.WriteFile(filepath.Join(root, name), []byte(content), 0o644))
	}
	check(nil, os.Mkdir(filepath.Join(root, "node"), 0o755))
	write("go.mod", "module seedlog\n")
	write("node/a.go", "package node\nfunc a(n int) {\nn += 1\nn += 2\nn += 3\n}\n")
	check(output(root, "git", "init"))
	check(output(root, "git", "add", "."))
	tree, err := output(root, "git", "write-tree")
	check(nil, err)
	before, err := Candidates(root, []string{"node"}, "")
	check(nil, err)

	write("node/a.go", "package node\nfunc a(n int) {\nn += 4\nn += 1\nn += 3\n}\n")
	write("node/b.go", "package node\nfunc b(n int) { n += 5 }\n")
	list, err := Candidates(root, []string{"./node/..."}, strings.TrimSpace(tree))
	check(nil, err)
	moved, err := FindDrawn(root, before[0].Name)
	check(nil, err)

	var got []string
	for _, m := range append(list, moved) {
		got = append(got, m.Doc)
	}
	if diff := cmp.Diff([]string{"node/a.go:3 drops: n += 4", "node/b.go:2 drops: n += 5", "node/a.go:4 drops: n += 1"}, got); diff != "" {
		t.Error(diff)
	}
}
