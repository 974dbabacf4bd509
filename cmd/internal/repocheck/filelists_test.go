package repocheck

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// packagesWithFileLists have so many files that their doc.go groups them by subject, under the heading "Files".
var packagesWithFileLists = words(`node node/api node/config node/conn node/controller node/group node/quorum node/replica storage`)

// listedFile matches an entry of such a list, which is a file name or a pattern such as rpc_*.go.
var listedFile = regexp.MustCompile(`\S+\.go\b`)

func TestFileListsMatchTheirPackages(t *testing.T) {
	for _, dir := range packagesWithFileLists {
		for _, problem := range fileListProblems(t, os.DirFS(dir)) {
			t.Errorf("%s/doc.go: the section Files %s", dir, problem)
		}
	}
}

func TestAnOutdatedFileListIsReported(t *testing.T) {
	got := fileListProblems(t, fstest.MapFS{
		"doc.go":      {Data: []byte("// See new.go.\n//\n// # Files\n//\n//   - Requests: rpc_*.go, gone.go\npackage p\n")},
		"rpc_vote.go": {},
		"new.go":      {},
		"new_test.go": {},
	})
	want := []string{"names gone.go, which does not exist", "lacks new.go"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// fileListProblems compares the list in a package's doc.go with its source files. Tests are not listed.
func fileListProblems(t *testing.T, dir fs.FS) (problems []string) {
	t.Helper()
	doc, err := fs.ReadFile(dir, "doc.go")
	if err != nil {
		t.Fatal(err)
	}
	files, err := fs.Glob(dir, "*.go")
	if err != nil {
		t.Fatal(err)
	}
	files = slices.DeleteFunc(files, func(name string) bool { return name == "doc.go" || strings.HasSuffix(name, "_test.go") })

	unlisted := slices.Clone(files)
	_, list, _ := strings.Cut(string(doc), "// # Files\n")
	for _, pattern := range listedFile.FindAllString(list, -1) {
		named := func(name string) bool {
			ok, _ := path.Match(pattern, name) // a malformed pattern matches nothing, and is reported for that
			return ok
		}
		if !slices.ContainsFunc(files, named) {
			problems = append(problems, "names "+pattern+", which does not exist")
		}
		unlisted = slices.DeleteFunc(unlisted, named)
	}
	for _, name := range unlisted {
		problems = append(problems, "lacks "+name)
	}
	return problems
}
