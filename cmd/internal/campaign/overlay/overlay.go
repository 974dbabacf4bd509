// Package overlay compiles the module with some files replaced, and leaves the source tree unchanged.
package overlay

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
)

// Files maps the path of each replaced file to its new content. Paths are slash-separated and relative to the
// module's root.
type Files map[string][]byte

// Read returns a file's new content, or else the content on disk.
func (f Files) Read(root, path string) ([]byte, error) {
	if content, ok := f[path]; ok {
		return content, nil
	}
	return os.ReadFile(filepath.Join(root, path))
}

// Build runs "go build" in the directory root, with f as the overlay. An error includes the compiler's output.
func (f Files) Build(root string, args ...string) error {
	root, err := filepath.Abs(root)
	if err != nil {
		return err
	}
	tmp, err := os.MkdirTemp("", "seedlog-overlay")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	replace := make(map[string]string)
	for path, content := range f {
		file := filepath.Join(tmp, strconv.Itoa(len(replace))+".go")
		if err := os.WriteFile(file, content, 0o644); err != nil {
			return err
		}
		replace[filepath.Join(root, path)] = file
	}
	index, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return err
	}
	indexFile := filepath.Join(tmp, "overlay.json")
	if err := os.WriteFile(indexFile, index, 0o644); err != nil {
		return err
	}
	cmd := exec.Command("go", append([]string{"build", "-overlay", indexFile}, args...)...)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, out)
	}
	return nil
}

// Insertion is text to add before the byte at an offset.
type Insertion struct {
	Offset int
	Text   string
}

// Insert returns the source with the insertions. Those at one offset keep their order.
func Insert(source []byte, insertions []Insertion) (out []byte) {
	done := 0
	for _, in := range slices.SortedStableFunc(slices.Values(insertions), func(a, b Insertion) int { return cmp.Compare(a.Offset, b.Offset) }) {
		out = append(append(out, source[done:in.Offset]...), in.Text...)
		done = in.Offset
	}
	return append(out, source[done:]...)
}
