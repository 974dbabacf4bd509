// Package mutant reads the patches of testdata/mutants, each of which injects a bug that the simulator must
// catch, and draws further mutants mechanically from the broker's source. It turns both kinds into overlays for
// go build, so the source tree stays unchanged.
package mutant

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Mutant is one patch of testdata/mutants: a header of "# key: value" lines, then hunks. The README in that
// directory describes the format. A drawn mutant has a site instead.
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
	imports   []string
	hunks     []hunk
	site      *site
}

// Drawn reports whether m is a mechanical change instead of a patch.
func (m *Mutant) Drawn() bool { return m.site != nil }

// hunk replaces code in the top-level declaration decl of the package directory pkg. A hunk of a unified diff has
// a file instead, and replaces exact lines.
type hunk struct {
	pkg, decl, file string
	old, new        string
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

// ReadAll reads the named patches of a directory, or all of them if there are no names. It looks for a drawn
// mutant's name in the source tree, whose root must be the working directory.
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
		if slices.ContainsFunc(list, func(m *Mutant) bool { return m.Name == name }) {
			continue
		}
		if !IsDrawn(name) {
			return nil, fmt.Errorf("there is no mutant %s in %s", name, dir)
		}
		m, err := FindDrawn(".", name)
		if err != nil {
			return nil, err
		}
		list = append(list, m)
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
	var h *hunk
	file := ""
	for line := range strings.SplitSeq(strings.TrimSuffix(text, "\n"), "\n") {
		fields := strings.Fields(line)
		switch {
		case strings.HasPrefix(line, "# "):
			m.header(line[2:])
		case strings.HasPrefix(line, "--- "):
			h = nil
		case strings.HasPrefix(line, "+++ ") && len(fields) > 1:
			file = strings.TrimPrefix(fields[1], "b/")
		case strings.HasPrefix(line, "@@"):
			m.hunks = append(m.hunks, hunk{file: file})
			h = &m.hunks[len(m.hunks)-1]
			if file != "" {
				break
			}
			if len(fields) != 3 {
				return fmt.Errorf("%q: begin a hunk with `@@ PACKAGE NAME`, such as `@@ node/raft Core.grantsVote`", line)
			}
			h.pkg, h.decl = fields[1], fields[2]
		case h == nil || strings.HasPrefix(line, `\`):
		case strings.HasPrefix(line, "-"):
			h.old += line[1:] + "\n"
		case strings.HasPrefix(line, "+"):
			h.new += line[1:] + "\n"
		default:
			line = strings.TrimPrefix(line, " ") + "\n"
			h.old, h.new = h.old+line, h.new+line
		}
	}
	if len(m.hunks) == 0 || len(m.Expect) == 0 {
		return errors.New("a mutant needs a hunk and a line `# expect: I..`")
	}
	return nil
}

func (m *Mutant) header(line string) {
	key, value, _ := strings.Cut(line, ":")
	list := strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ' ' })
	switch strings.TrimSpace(key) {
	case "expect":
		m.Expect = list
	case "scenarios":
		m.Scenarios = list
	case "import":
		m.imports = list
	case "swarm":
		m.Swarm = strings.TrimSpace(value)
	case "what":
		m.Doc = strings.TrimSpace(value)
	}
}
