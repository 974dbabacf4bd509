package mutant

import (
	"bytes"
	"cmp"
	"fmt"
	"go/ast"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"seedlog/cmd/internal/campaign/overlay"
)

// edit replaces the bytes of a file from one offset to another.
type edit struct {
	from, to int
	text     string
}

// Apply returns the patched contents of the files that m changes in the source tree at root. It writes nothing
// to disk. A drawn mutant takes effect only if package mutantswitch selects it.
func (m *Mutant) Apply(root string) (overlay.Files, error) {
	if m.Drawn() {
		files, _, err := Switched(root, []*Mutant{m})
		return files, err
	}

	out := make(overlay.Files)
	edits := make(map[string][]edit)
	for i, h := range m.hunks {
		var err error
		if h.file != "" {
			err = h.replaceLines(root, out)
		} else {
			err = h.locate(root, edits)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: hunk %d: %w", m.Name, i+1, err)
		}
	}
	for name, list := range edits {
		content, err := out.Read(root, name)
		if err != nil {
			return nil, err
		}
		out[name] = splice(content, list)
		if err := m.fixImports(root, name, out); err != nil {
			return nil, fmt.Errorf("%s does not compile: %w", m.Name, err)
		}
	}
	return out, nil
}

// replaceLines applies a hunk of a unified diff.
func (h hunk) replaceLines(root string, files overlay.Files) error {
	content, err := files.Read(root, h.file)
	if err != nil {
		return err
	}
	if n := bytes.Count(content, []byte(h.old)); n != 1 {
		return fmt.Errorf("it matches %s %d times instead of once", h.file, n)
	}
	files[h.file] = bytes.Replace(content, []byte(h.old), []byte(h.new), 1)
	return nil
}

// locate finds the one place in its declaration that the hunk matches, and adds the change to edits.
func (h hunk) locate(root string, edits map[string][]edit) error {
	entries, err := os.ReadDir(filepath.Join(root, h.pkg))
	if err != nil {
		return err
	}
	var places []string
	for _, entry := range entries {
		name := path.Join(h.pkg, entry.Name())
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			continue
		}
		s, decls, err := findDeclarations(root, name, h.decl)
		if err != nil {
			return err
		}
		for _, decl := range decls {
			found := h.matches(s.text(decl), s.lines.Offset(decl.Pos()))
			if len(found) != 1 {
				return fmt.Errorf("its old lines match %s (%s:%d) %d times instead of once:\n%s", h.decl, name, s.lines.Line(decl.Pos()), len(found), h.old)
			}
			if slices.ContainsFunc(edits[name], func(e edit) bool { return e.from < found[0].to && found[0].from < e.to }) {
				return fmt.Errorf("it overlaps an earlier hunk of %s", h.decl)
			}
			edits[name] = append(edits[name], found[0])
			places = append(places, name)
		}
	}
	if len(places) != 1 {
		return fmt.Errorf("%s declares %s %d times instead of once", h.pkg, h.decl, len(places))
	}
	return nil
}

// findDeclarations returns a file's top-level declarations of a name, which for a method is Type.Method.
func findDeclarations(root, file, name string) (s *source, decls []ast.Decl, err error) {
	content, err := os.ReadFile(filepath.Join(root, file))
	receiver, method, _ := strings.Cut(name, ".")
	if err != nil || !bytes.Contains(content, []byte(receiver)) || !bytes.Contains(content, []byte(method)) {
		return nil, nil, err
	}
	if s, err = parseSource(root, file, overlay.Files{file: content}); err != nil {
		return nil, nil, err
	}
	return s, slices.DeleteFunc(s.syntax.Decls, func(d ast.Decl) bool { return !slices.Contains(s.names(d), name) }), nil
}

// fixImports adds those of m.imports that a patched file needs, and disables the imports that it no longer uses.
func (m *Mutant) fixImports(root, name string, files overlay.Files) error {
	before, err := parseSource(root, name, nil)
	if err != nil {
		return err
	}
	s, err := parseSource(root, name, files)
	if err != nil {
		return err
	}
	var edits []edit
	usedBefore := before.qualifiers()
	used := s.qualifiers()
	missing := slices.Clone(m.imports)
	for _, spec := range s.syntax.Imports {
		imported, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
		missing = slices.DeleteFunc(missing, func(p string) bool { return p == imported })
		if as := cmp.Or(spec.Name, ast.NewIdent(packageName(imported))).Name; usedBefore[as] && !used[as] {
			edits = append(edits, edit{s.lines.Offset(spec.Pos()), s.lines.Offset(spec.Path.Pos()), "_ "})
		}
	}
	for _, imported := range missing {
		if at := s.lines.Offset(s.syntax.Name.End()); used[packageName(imported)] {
			edits = append(edits, edit{at, at, "; import " + strconv.Quote(imported)})
		}
	}
	files[name] = splice(s.content, edits)
	return nil
}

func packageName(importPath string) string { return path.Base(strings.TrimSuffix(importPath, "/v2")) }

// qualifiers returns the identifiers that precede a dot, among them the names of all packages in use.
func (s *source) qualifiers() map[string]bool {
	names := make(map[string]bool)
	for n := range ast.Preorder(s.syntax) {
		if selector, ok := n.(*ast.SelectorExpr); ok {
			names[s.text(selector.X)] = true
		}
	}
	return names
}

// names returns the names that a declaration declares, other than imports.
func (s *source) names(decl ast.Decl) (names []string) {
	switch d := decl.(type) {
	case *ast.FuncDecl:
		if d.Recv == nil {
			return []string{d.Name.Name}
		}
		receiver, _, _ := strings.Cut(strings.TrimPrefix(s.text(d.Recv.List[0].Type), "*"), "[")
		return []string{receiver + "." + d.Name.Name}
	case *ast.GenDecl:
		for _, spec := range d.Specs {
			switch spec := spec.(type) {
			case *ast.TypeSpec:
				names = append(names, spec.Name.Name)
			case *ast.ValueSpec:
				for _, name := range spec.Names {
					names = append(names, name.Name)
				}
			}
		}
	}
	return names
}

func splice(content []byte, edits []edit) (out []byte) {
	done := 0
	slices.SortStableFunc(edits, func(a, b edit) int { return cmp.Compare(a.from, b.from) })
	for _, e := range edits {
		out = append(append(out, content[done:e.from]...), e.text...)
		done = e.to
	}
	return append(out, content[done:]...)
}
