// Package instrument adds the coverage counters of package guard to every if and switch statement of the
// broker.
//
// It only inserts text, and adds new lines only at the end of a file, so line numbers do not change. The
// counters draw no random numbers and never wait, so they do not change a run's trace.
package instrument

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"hash/crc32"
	"io/fs"
	"os"
	"strings"

	"seedlog/cmd/internal/campaign/overlay"
	"seedlog/sim/guard"
)

// Tree instruments the packages in and below dirs, and stores the instrumented sources in the given overlay.
// If the overlay already has a version of a file, Tree instruments that version instead of the one on disk.
func Tree(root string, files overlay.Files, dirs ...string) error {
	visit := func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "testdata" || d.Name() == "models"):
			return fs.SkipDir
		case d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		source, err := files.Read(root, path)
		if err == nil {
			files[path], err = File(path, source)
		}
		return err
	}
	for _, dir := range dirs {
		if err := fs.WalkDir(os.DirFS(root), dir, visit); err != nil {
			return err
		}
	}
	return nil
}

// File returns the instrumented source of one file.
func File(path string, source []byte) ([]byte, error) {
	positions := token.NewFileSet()
	syntax, err := parser.ParseFile(positions, path, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	f := &file{path: path, source: source, lines: positions.File(syntax.Pos()), array: fmt.Sprintf("_guards%08x", crc32.ChecksumIEEE([]byte(path)))}
	for _, decl := range syntax.Decls {
		f.function = ""
		if fn, ok := decl.(*ast.FuncDecl); ok {
			f.function = fn.Name.Name
		}
		ast.Inspect(decl, f.visit)
	}
	if len(f.sites) == 0 {
		return source, nil
	}
	f.insert(syntax.Name.End(), `; import _guard "seedlog/sim/guard"`)
	out := overlay.Insert(source, f.insertions)
	out = fmt.Appendf(out, "\nvar %s [%d]_guard.Counter\n\nfunc init() {\n_guard.Register(%[1]s[:], []_guard.Site{\n", f.array, len(f.sites))
	for _, s := range f.sites {
		out = fmt.Appendf(out, "{File: %q, Line: %d, Func: %q, Text: %q, Kind: %q, Patched: %v},\n", s.File, s.Line, s.Func, s.Text, s.Kind, s.Patched)
	}
	return append(out, "})\n}\n"...), nil
}

type file struct {
	path   string
	source []byte
	lines  *token.File
	// array names the variable with the file's counters.
	array string
	// function names the function being visited.
	function string
	// patchEnd is where the most recently visited mutant code ends. Such code is a copy of a function body with a
	// deliberate bug, inserted by mutant.Switched.
	patchEnd   token.Pos
	sites      []guard.Site
	insertions []overlay.Insertion
}

func (f *file) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.IfStmt:
		f.ifStatement(n)
	case *ast.SwitchStmt:
		if n.Tag == nil {
			f.conditionSwitch(n.Body)
		} else {
			f.valueSwitch(n.Tag, n.Body)
		}
	case *ast.TypeSwitchStmt:
		f.valueSwitch(n.Assign, n.Body)
	}
	return true
}

func (f *file) ifStatement(n *ast.IfStmt) {
	if strings.HasPrefix(f.text(n.Cond), "_mutant.") {
		f.patchEnd = n.End()
		return // a counter here would steer the coverage-guided search to the deliberate bug, which it must find unaided
	}
	var otherwise []ast.Stmt
	if block, ok := n.Else.(*ast.BlockStmt); ok {
		otherwise = block.List
	}
	switch {
	case testsSuccess(n.Cond):
		f.negated(n.Cond, guard.Error)
	case rejects(otherwise) && !rejects(n.Body.List):
		f.negated(n.Cond, guard.Rejection)
	default:
		f.condition(n.Cond, n.Body.List)
	}
}

// condition adds a separate counter to each operand of ||, since each is another reason to take the branch.
func (f *file) condition(cond ast.Expr, body []ast.Stmt) {
	if or, ok := ast.Unparen(cond).(*ast.BinaryExpr); ok && or.Op == token.LOR {
		f.condition(or.X, body)
		f.condition(or.Y, body)
		return
	}
	f.insert(cond.Pos(), f.counter(f.add(cond, f.text(cond), classify(cond, body)))+".If(bool(")
	f.insert(cond.End(), "))")
}

// negated adds a counter that counts when cond is false. It is for conditions such as err == nil, where false
// is the exceptional case.
func (f *file) negated(cond ast.Expr, kind guard.Kind) {
	f.insert(cond.Pos(), "!"+f.counter(f.add(cond, "!("+f.text(cond)+")", kind))+".If(!bool(")
	f.insert(cond.End(), "))")
}

func (f *file) conditionSwitch(body *ast.BlockStmt) {
	for _, stmt := range body.List {
		clause := stmt.(*ast.CaseClause)
		for _, cond := range clause.List {
			if testsSuccess(cond) {
				f.negated(cond, guard.Error)
			} else {
				f.condition(cond, clause.Body)
			}
		}
		if clause.List == nil && rejects(clause.Body) {
			counter := f.counter(f.add(clause, "default", guard.Rejection))
			for _, other := range body.List {
				f.insert(other.(*ast.CaseClause).Colon+1, fmt.Sprintf("%s.If(%v);", counter, other == stmt))
			}
		}
	}
}

func (f *file) valueSwitch(tag ast.Node, body *ast.BlockStmt) {
	first, n, hasDefault := len(f.sites), len(body.List), false
	for _, stmt := range body.List {
		clause := stmt.(*ast.CaseClause)
		hasDefault = hasDefault || clause.List == nil
		f.add(clause, f.text(tag)+": "+f.between(clause.Pos(), clause.Colon), classifyClause(tag, clause))
	}
	if n > 0 && !hasDefault {
		f.add(body, f.text(tag)+": no case", guard.Plain)
	}
	call := func(i int) string { return fmt.Sprintf("_guard.Case(%s[%d:%d], %d);", f.array, first, len(f.sites), i) }
	for i, stmt := range body.List {
		f.insert(stmt.(*ast.CaseClause).Colon+1, call(i))
	}
	if n > 0 && !hasDefault {
		f.insert(body.Rbrace, ";default:"+call(n))
	}
}

func (f *file) add(n ast.Node, text string, kind guard.Kind) (site int) {
	if assertionFile.MatchString(f.path) {
		kind = guard.Plain
	}
	f.sites = append(f.sites, guard.Site{
		File: f.path, Line: f.lines.Line(n.Pos()), Func: f.function, Text: fmt.Sprintf("%.100s", text), Kind: kind, Patched: n.Pos() < f.patchEnd,
	})
	return len(f.sites) - 1
}

func (f *file) counter(site int) string { return fmt.Sprintf("%s[%d]", f.array, site) }

func (f *file) insert(at token.Pos, text string) {
	f.insertions = append(f.insertions, overlay.Insertion{Offset: f.lines.Offset(at), Text: text})
}

func (f *file) text(n ast.Node) string { return f.between(n.Pos(), n.End()) }

// between returns the source text in [from, to), with each run of white space collapsed to one space.
func (f *file) between(from, to token.Pos) string {
	return strings.Join(strings.Fields(string(f.source[f.lines.Offset(from):f.lines.Offset(to)])), " ")
}
