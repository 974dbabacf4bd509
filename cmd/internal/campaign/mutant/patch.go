// Package mutant reads the patches of testdata/mutants, each of which injects a bug that the simulator must
// catch. It turns them into overlays for go build, so the source tree stays unchanged.
package mutant

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"seedlog/cmd/internal/campaign/overlay"
)

// Mutant is one patch of testdata/mutants: a header of "# key: value" lines, then a unified diff. Line numbers
// are ignored, so the old lines of a hunk must occur exactly once in the file.
type Mutant struct {
	Name string
	// ID changes with the patch's content.
	ID     string
	Expect []string // the mutant counts as caught if a run violates any of these invariants
	// Scenarios are run first, in order, to catch the mutant. Swarm names the random scenario to run after them;
	// if Swarm is empty, that is the random scenario for a single broker.
	Scenarios []string
	Swarm     string
	Doc       string
	files     []filePatch
}

type filePatch struct {
	path  string
	hunks [][2]string // the old and the new text of each hunk
}

// Read reads a patch.
func Read(path string) (*Mutant, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	m := &Mutant{Name: strings.TrimSuffix(filepath.Base(path), ".patch")}
	m.ID = fmt.Sprintf("%s@%.6x", m.Name, sha256.Sum256(b))
	if err := m.parse(string(b)); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return m, nil
}

// ReadAll reads the named patches of a directory, or all of them if there are no names.
func ReadAll(dir string, names []string) (list []*Mutant, err error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.patch"))
	if err != nil || len(paths) == 0 {
		return nil, errors.Join(fmt.Errorf("no patches in %s", dir), err)
	}
	for _, path := range paths {
		m, err := Read(path)
		if err != nil {
			return nil, err
		}
		if len(names) == 0 || slices.Contains(names, m.Name) {
			list = append(list, m)
		}
	}
	for _, name := range names {
		if !slices.ContainsFunc(list, func(m *Mutant) bool { return m.Name == name }) {
			return nil, fmt.Errorf("there is no mutant %s in %s", name, dir)
		}
	}
	return list, nil
}

// Pick chooses n mutants by a hash of the salt and their names, or all of them for n = 0.
func Pick(list []*Mutant, n int, salt string) []*Mutant {
	if n <= 0 || n >= len(list) {
		return list
	}
	rank := func(m *Mutant) uint64 {
		h := fnv.New64a()
		h.Write([]byte(salt + "/" + m.Name))
		return h.Sum64()
	}
	return slices.SortedFunc(slices.Values(list), func(a, b *Mutant) int { return cmp.Compare(rank(a), rank(b)) })[:n]
}

func (m *Mutant) parse(text string) error {
	var old, new strings.Builder
	inHunk := false
	flush := func() {
		if inHunk && len(m.files) > 0 {
			f := &m.files[len(m.files)-1]
			f.hunks = append(f.hunks, [2]string{old.String(), new.String()})
		}
		old.Reset()
		new.Reset()
		inHunk = false
	}
	for _, line := range strings.Split(strings.TrimSuffix(text, "\n"), "\n") {
		switch {
		case strings.HasPrefix(line, "# "):
			m.header(line[2:])
		case strings.HasPrefix(line, "--- "):
			flush()
		case strings.HasPrefix(line, "+++ "):
			path := strings.Fields(line[4:])[0]
			m.files = append(m.files, filePatch{path: strings.TrimPrefix(path, "b/")})
		case strings.HasPrefix(line, "@@"):
			flush()
			inHunk = true
		case !inHunk:
		case strings.HasPrefix(line, "-"):
			old.WriteString(line[1:] + "\n")
		case strings.HasPrefix(line, "+"):
			new.WriteString(line[1:] + "\n")
		case strings.HasPrefix(line, `\`):
		default:
			line = strings.TrimPrefix(line, " ")
			old.WriteString(line + "\n")
			new.WriteString(line + "\n")
		}
	}
	flush()
	if len(m.files) == 0 || len(m.Expect) == 0 {
		return errors.New("a mutant needs a diff and a line `# expect: I..`")
	}
	return nil
}

func (m *Mutant) header(line string) {
	key, value, _ := strings.Cut(line, ":")
	switch strings.TrimSpace(key) {
	case "expect":
		m.Expect = strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ' ' })
	case "scenarios":
		m.Scenarios = strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ' ' })
	case "swarm":
		m.Swarm = strings.TrimSpace(value)
	case "what":
		m.Doc = strings.TrimSpace(value)
	}
}

// Apply returns the patched contents of the files that m changes in the source tree at root. It writes nothing
// to disk.
func (m *Mutant) Apply(root string) (overlay.Files, error) {
	out := make(overlay.Files)
	for _, f := range m.files {
		b, err := out.Read(root, f.path)
		if err != nil {
			return nil, err
		}
		for i, h := range f.hunks {
			if n := bytes.Count(b, []byte(h[0])); n != 1 {
				return nil, fmt.Errorf("%s: hunk %d matches %s %d times instead of once", m.Name, i+1, f.path, n)
			}
			b = bytes.Replace(b, []byte(h[0]), []byte(h[1]), 1)
		}
		out[f.path] = b
	}
	return out, nil
}
