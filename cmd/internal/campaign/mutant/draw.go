package mutant

// This file selects the code from which mutants are drawn.

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"math"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"seedlog/cmd/internal/campaign/reach"
)

// drawnName matches PACKAGE-FUNCTION-CHANGE-HASH, in which the package's directory has dots for slashes.
var drawnName = regexp.MustCompile(`^([\w.]+)-[\w.]+-(?:drop|true|false|bound)-[0-9a-f]{6}$`)

// IsDrawn reports whether a name has the form of a drawn mutant's.
func IsDrawn(name string) bool { return drawnName.MatchString(name) }

// FindDrawn returns the mutant of a name for which [IsDrawn] holds.
func FindDrawn(root, name string) (*Mutant, error) {
	list, err := mutantsOfPackage(root, strings.ReplaceAll(drawnName.FindStringSubmatch(name)[1], ".", "/"))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	i := slices.IndexFunc(list, func(m *Mutant) bool { return m.Name == name })
	if i < 0 {
		return nil, fmt.Errorf("the source has no place for the mutant %s; its statement may have changed", name)
	}
	return list[i], nil
}

// Candidates returns every mechanical mutant of the broker's packages that match a pattern, such as node/replica or
// storage/... If since names a commit, only the lines count in which the working tree differs from it.
func Candidates(root string, patterns []string, since string) (list []*Mutant, err error) {
	var changed changedLines
	if since != "" {
		if changed, err = changedSince(root, since); err != nil {
			return nil, err
		}
	}
	dirs, err := brokerPackages(root, patterns)
	if err != nil {
		return nil, err
	}

	for _, dir := range dirs {
		mutants, err := mutantsOfPackage(root, dir)
		if err != nil {
			return nil, err
		}
		list = append(list, slices.DeleteFunc(mutants, func(m *Mutant) bool { return since != "" && !changed.touch(m.site) })...)
	}
	if len(list) == 0 {
		return nil, errors.New("the selected code has no statement or condition to change")
	}
	return list, nil
}

// brokerPackages returns the matching directories that package node needs. That leaves out models and test helpers.
func brokerPackages(root string, patterns []string) (dirs []string, err error) {
	imported, err := output(root, "go", "list", "-deps", "./node")
	if err != nil {
		return nil, fmt.Errorf("run this in the repository's root: %w", err)
	}
	for _, pattern := range patterns {
		parent, recursive := strings.CutSuffix(path.Join("seedlog", pattern), "/...")
		before := len(dirs)
		for pkg := range strings.FieldsSeq(imported) {
			if pkg == parent || (recursive && strings.HasPrefix(pkg, parent+"/")) {
				dirs = append(dirs, strings.TrimPrefix(pkg, "seedlog/"))
			}
		}
		if len(dirs) == before {
			return nil, fmt.Errorf("%q matches no package of the broker; use a directory such as node/replica", pattern)
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs), nil
}

func mutantsOfPackage(root, dir string) (list []*Mutant, err error) {
	pkg, err := build.ImportDir(filepath.Join(root, dir), 0)
	if err != nil {
		return nil, err
	}
	for _, file := range pkg.GoFiles {
		s, err := parseSource(root, path.Join(dir, file), nil)
		if err != nil {
			return nil, err
		}
		if !reach.OnlyAsserts(s.path) {
			list = append(list, s.mutants()...)
		}
	}
	return list, nil
}

// changedLines has the ranges of new or changed lines of each file.
type changedLines map[string][]lineRange

type lineRange struct{ first, count int }

var hunkHeader = regexp.MustCompile(`^@@ \S+ \+(\d+)(?:,(\d+))? @@`)

func changedSince(root, commit string) (changedLines, error) {
	diff, err := output(root, "git", "diff", "--unified=0", "--inter-hunk-context=0", "--no-prefix", "--no-color", "--no-ext-diff",
		"--find-renames", "--relative", "--end-of-options", commit, "--", "*.go")
	if err != nil {
		return nil, err
	}
	changed := make(changedLines)
	file := ""
	for line := range strings.Lines(diff) {
		if name, ok := strings.CutPrefix(line, "+++ "); ok {
			file = strings.TrimSpace(name)
		} else if header := hunkHeader.FindStringSubmatch(line); header != nil {
			first, _ := strconv.Atoi(header[1]) // the pattern admits only digits
			count, _ := strconv.Atoi(cmp.Or(header[2], "1"))
			changed[file] = append(changed[file], lineRange{first, count})
		}
	}

	untracked, err := output(root, "git", "ls-files", "--others", "--exclude-standard", "--", "*.go")
	for name := range strings.Lines(untracked) {
		changed[strings.TrimSpace(name)] = []lineRange{{1, math.MaxInt32 - 1}}
	}
	return changed, err
}

// touch reports whether any line of a site has changed.
func (c changedLines) touch(s *site) bool {
	first, last := s.source.linesOf(s.node)
	return slices.ContainsFunc(c[s.source.path], func(r lineRange) bool { return max(first, r.first) < min(last+1, r.first+r.count) })
}

func (s *source) linesOf(n ast.Node) (first, last int) {
	return s.lines.Line(n.Pos()), s.lines.Line(n.End())
}

func output(dir, program string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", cmd, err, strings.TrimSpace(stderr.String()))
	}
	return string(out), nil
}
