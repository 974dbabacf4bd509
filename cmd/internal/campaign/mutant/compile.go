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
// one build, and so do all drawn mutants. If a build fails, they are compiled one by one to find the culprit.
func CompileAll(root string, list []*Mutant) error {
	type batch struct {
		files   overlay.Files
		mutants []*Mutant
	}
	drawn := &batch{mutants: slices.DeleteFunc(slices.Clone(list), func(m *Mutant) bool { return !m.Drawn() })}
	var batches []*batch
	for _, m := range list {
		if m.Drawn() {
			continue
		}
		files, err := m.Apply(root)
		if err != nil {
			return err
		}
		names := slices.Collect(maps.Keys(files))
		i := slices.IndexFunc(batches, func(b *batch) bool {
			return !slices.ContainsFunc(names, func(name string) bool { return b.files[name] != nil })
		})
		if i < 0 {
			i = len(batches)
			batches = append(batches, &batch{files: make(overlay.Files)})
		}
		maps.Copy(batches[i].files, files)
		batches[i].mutants = append(batches[i].mutants, m)
	}
	if len(drawn.mutants) > 0 {
		var err error
		if drawn.files, _, err = Switched(root, drawn.mutants); err != nil {
			return err
		}
		batches = append(batches, drawn)
	}

	var failures []error
	for _, b := range batches {
		if compile(root, b.files) == nil {
			continue
		}
		for _, m := range b.mutants {
			files, err := m.Apply(root)
			if err == nil {
				err = compile(root, files)
			}
			if err != nil {
				failures = append(failures, fmt.Errorf("%s does not compile: %w", m.Name, err))
			}
		}
	}
	return errors.Join(failures...)
}

func compile(root string, files overlay.Files) error {
	packages := make(map[string]bool)
	for name := range files {
		packages["./"+path.Dir(name)] = true
	}
	return files.Build(root, slices.Sorted(maps.Keys(packages))...)
}
