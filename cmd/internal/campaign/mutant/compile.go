package mutant

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"seedlog/cmd/internal/campaign/overlay"
)

// CompileAll applies every mutant and compiles the packages that it changes. Mutants of different files share
// one build. If that build fails, they are compiled one by one to find the culprit.
func CompileAll(root string, list []*Mutant) error {
	var batches [][]*Mutant
	for _, m := range list {
		if _, err := m.Apply(root); err != nil {
			return err
		}
		i := slices.IndexFunc(batches, func(b []*Mutant) bool { return !slices.ContainsFunc(b, m.overlaps) })
		if i < 0 {
			i = len(batches)
			batches = append(batches, nil)
		}
		batches[i] = append(batches[i], m)
	}
	var failures []error
	for _, batch := range batches {
		if compile(root, batch...) == nil {
			continue
		}
		for _, m := range batch {
			if err := compile(root, m); err != nil {
				failures = append(failures, fmt.Errorf("%s does not compile: %w", m.Name, err))
			}
		}
	}
	return errors.Join(failures...)
}

// overlaps reports whether two mutants change the same file.
func (m *Mutant) overlaps(o *Mutant) bool {
	return slices.ContainsFunc(m.files, func(f filePatch) bool {
		return slices.ContainsFunc(o.files, func(g filePatch) bool { return f.path == g.path })
	})
}

func compile(root string, list ...*Mutant) error {
	files, packages := make(overlay.Files), make(map[string]bool)
	for _, m := range list {
		patched, err := m.Apply(root)
		if err != nil {
			return err
		}
		for name, content := range patched {
			files[name], packages["./"+path.Dir(name)] = content, true
		}
	}
	return files.Build(root, slices.Sorted(maps.Keys(packages))...)
}
