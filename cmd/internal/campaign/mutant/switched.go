package mutant

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"slices"
	"strings"

	"seedlog/cmd/internal/campaign/overlay"
)

// Switched returns sources that contain many mutants at once. Each patched function starts with a copy of its
// patched body, which runs if package mutantswitch selects that mutant. One executable can then run any of
// these mutants, or the unmodified code.
//
// A mutant that changes a type, a constant, a variable or a signature cannot be selected at run time, and is
// left out. The returned map has the names of the mutants that the sources contain.
func Switched(root string, list []*Mutant) (files overlay.Files, included map[string]bool, err error) {
	files = make(overlay.Files)
	included = make(map[string]bool)
	merged := make(map[string]*variant)
	declared := make(map[string]bool)
	for _, m := range list {
		variants, err := m.variants(root)
		if err != nil {
			return nil, nil, err
		}
		var names []string
		for _, v := range variants {
			names = append(names, v.declares...)
		}
		if variants == nil || slices.ContainsFunc(names, func(name string) bool { return declared[name] }) {
			continue
		}
		for _, name := range names {
			declared[name] = true
		}
		for _, v := range variants {
			if all := merged[v.original.path]; all != nil {
				all.drawn = append(all.drawn, v.drawn...)
				all.imports = append(all.imports, v.imports...)
				all.insertions = append(all.insertions, v.insertions...)
			} else {
				merged[v.original.path] = v
			}
		}
		included[m.Name] = true
	}
	for name, v := range merged {
		v.wrapSites()
		slices.Sort(v.imports)
		for _, spec := range append(slices.Compact(v.imports), `_mutant "seedlog/sim/mutantswitch"`) {
			v.insert(v.original.syntax.Name.End(), "; import "+spec)
		}
		files[name] = overlay.Insert(v.original.content, v.insertions)
	}
	return files, included, nil
}

// variant holds the code that mutants add to one file.
type variant struct {
	original   *source
	imports    []string
	insertions []overlay.Insertion
	drawn      []*Mutant
	// declares lists the new names, each with its package's directory.
	declares []string
}

// variants returns the code that m adds to each file that it patches, or nil if m cannot be selected at run
// time (see [Switched]).
func (m *Mutant) variants(root string) (list []*variant, err error) {
	if m.Drawn() {
		return []*variant{{original: m.site.source, drawn: []*Mutant{m}}}, nil
	}

	files, err := m.Apply(root)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		original, err := parseSource(root, name, nil)
		if err != nil {
			return nil, err
		}
		patched, err := parseSource(root, name, files)
		if err != nil {
			return nil, fmt.Errorf("%s does not compile: %w", m.Name, err)
		}
		v := &variant{original: original}
		if !v.add(m, patched) {
			return nil, nil
		}
		list = append(list, v)
	}
	return list, nil
}

// add merges the changes of a patched file into v, and reports whether that was possible.
func (v *variant) add(m *Mutant, patched *source) bool {
	before, after := v.original.declarations(), patched.declarations()
	for key, decl := range before {
		if fn, ok := decl.(*ast.FuncDecl); after[key] == nil && (!ok || mayImplementInterface(fn)) {
			return false
		}
	}
	for _, key := range slices.Sorted(maps.Keys(after)) {
		fn, isFunc := after[key].(*ast.FuncDecl)
		switch old := before[key]; {
		case old != nil && v.original.text(old) == patched.text(after[key]):
		case old == nil && isFunc && mayImplementInterface(fn):
			return false
		case old == nil:
			v.append(patched.text(after[key]))
			v.declares = append(v.declares, path.Dir(patched.path)+" "+key)
		case isFunc && v.original.signature(old.(*ast.FuncDecl)) == patched.signature(fn):
			body := old.(*ast.FuncDecl).Body
			v.insert(body.Lbrace+1, patched.prologue(m.Name, fn)+v.original.lineDirective(body.Lbrace))
		default:
			return false
		}
	}
	for _, spec := range patched.syntax.Imports {
		if !slices.ContainsFunc(v.original.syntax.Imports, func(old *ast.ImportSpec) bool { return v.original.text(old) == patched.text(spec) }) {
			v.imports = append(v.imports, patched.text(spec))
		}
	}
	v.append(fmt.Sprintf("func init() { _mutant.Register(%q); _mutant.Register(%q) }", m.Name, m.ID))
	return true
}

func mayImplementInterface(fn *ast.FuncDecl) bool { return fn.Recv != nil && fn.Name.IsExported() }

func (v *variant) insert(at token.Pos, text string) {
	v.insertions = append(v.insertions, overlay.Insertion{Offset: v.original.lines.Offset(at), Text: text})
}

func (v *variant) append(decl string) { v.insert(v.original.syntax.FileEnd, "\n"+decl+"\n") }

// source is a parsed file.
type source struct {
	path    string
	content []byte
	lines   *token.File
	syntax  *ast.File
}

func parseSource(root, name string, files overlay.Files) (s *source, err error) {
	s = &source{path: name}
	if s.content, err = files.Read(root, name); err != nil {
		return nil, err
	}
	positions := token.NewFileSet()
	if s.syntax, err = parser.ParseFile(positions, name, s.content, parser.SkipObjectResolution); err != nil {
		return nil, err
	}
	s.lines = positions.File(s.syntax.Pos())
	return s, nil
}

// declarations returns the file's declarations except imports, keyed by the first name that each declares.
func (s *source) declarations() map[string]ast.Decl {
	all := make(map[string]ast.Decl)
	for _, decl := range s.syntax.Decls {
		names := s.names(decl)
		if len(names) == 0 {
			continue
		}
		key := names[0]
		if key == "_" || key == "init" { // a file may declare these names more than once, so use the whole declaration as the key
			key = s.text(decl)
		}
		all[key] = decl
	}
	return all
}

// prologue returns the source of a statement that, if the named mutant is selected, runs the patched function
// fn's body and returns. The body is wrapped in a function literal that redeclares the parameters, so that its
// labels and := declarations have the same scope as in fn.
func (s *source) prologue(mutant string, fn *ast.FuncDecl) string {
	fields := slices.Clone(fn.Type.Params.List)
	if fn.Recv != nil {
		fields = append(fields, fn.Recv.List...)
	}
	var body strings.Builder
	for _, field := range fields {
		for _, name := range field.Names {
			if name.Name != "_" {
				fmt.Fprintf(&body, "%[1]s := %[1]s; _ = %[1]s; ", name.Name)
			}
		}
	}
	body.WriteString(s.lineDirective(fn.Body.Lbrace) + s.between(fn.Body.Lbrace+1, fn.Body.Rbrace))
	if results := fn.Type.Results; results != nil {
		return fmt.Sprintf("if _mutant.On(%q) { return func() %s { %s }() };", mutant, s.text(results), &body)
	}
	return fmt.Sprintf("if _mutant.On(%q) { func() { %s }(); return };", mutant, &body)
}

// lineDirective returns a line directive, so that stack traces and coverage reports show this source's line
// numbers for the inserted code.
func (s *source) lineDirective(at token.Pos) string {
	return fmt.Sprintf("/*line :%d:1*/", s.lines.Line(at))
}

func (s *source) signature(fn *ast.FuncDecl) string { return s.between(fn.Pos(), fn.Type.End()) }

func (s *source) text(n ast.Node) string { return s.between(n.Pos(), n.End()) }

func (s *source) between(from, to token.Pos) string {
	return string(s.content[s.lines.Offset(from):s.lines.Offset(to)])
}
