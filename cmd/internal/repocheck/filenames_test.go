package repocheck

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// This test also makes `go test` discard its cached result when any file changes. The other tests cannot do that,
// because `go test` misses the change of directory in TestMain, and so resolves their relative paths wrongly.
func TestFileNamesSuitWindowsAndMacOS(t *testing.T) {
	root, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	byLowerCase := map[string]string{}
	err = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == root {
			return err
		}
		name := entry.Name()
		hidden := strings.HasPrefix(name, ".") && name != ".ci" && name != ".github"
		if entry.IsDir() && (hidden || name == "node_modules" || name == "seedlog-data" || name == "seedlog-dev") {
			return filepath.SkipDir
		}
		if strings.ContainsAny(name, `<>:"\|?*`) || strings.HasSuffix(name, ".") {
			t.Errorf("Windows cannot check out %s", path)
		}
		if other, taken := byLowerCase[strings.ToLower(path)]; taken {
			t.Errorf("%s and %s differ only in case", other, path)
		}
		byLowerCase[strings.ToLower(path)] = path
		_, err = os.Lstat(path)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
