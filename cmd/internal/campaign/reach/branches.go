// Package reach reports what simulated runs never do: the branches of the broker that they never take, and the
// request fields and settings that they never vary.
package reach

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/cover"
)

type kind int

const (
	decision  kind = iota
	passedOn       // an "if err != nil" that only returns
	assertion      // reports a bug, so it should never run
	whole          // a function's body
	kinds
)

// tally counts the blocks of each kind, and those that never ran.
type tally struct{ all, missed [kinds]int }

func (t *tally) add(o tally) {
	for k := range kinds {
		t.all[k] += o.all[k]
		t.missed[k] += o.missed[k]
	}
}

type function struct {
	tally
	name, file string
	line       int
	// gaps are the outermost unreached branches, other than assertions.
	gaps []*gap
}

type gap struct {
	kind   kind
	line   int
	text   string
	end    token.Pos
	within int // the number of decisions nested in it
}

// file classifies the branches of a source file by the blocks of Go's coverage profile.
type file struct {
	name    string
	content []byte
	lines   *token.File
	blocks  []cover.ProfileBlock
}

var (
	errorTest     = regexp.MustCompile(`^[\w.]*[eE]rr != nil$`)
	assertionCall = regexp.MustCompile(`^panic$|\.Violated$`)
	assertionFile = regexp.MustCompile(`/(accounts|assert|invariants|postconditions)\.go$|^(storage|node/conn|node/replica)/audit\.go$`)
)

// readFile returns the functions of a file, and whether it imports package task.
func readFile(name string, blocks []cover.ProfileBlock) (list []*function, waits bool, err error) {
	f := &file{name: name, blocks: blocks}
	if f.content, err = os.ReadFile(name); err != nil {
		return nil, false, err
	}
	positions := token.NewFileSet()
	syntax, err := parser.ParseFile(positions, name, f.content, parser.SkipObjectResolution)
	if err != nil {
		return nil, false, err
	}
	f.lines = positions.File(syntax.Pos())
	for _, decl := range syntax.Decls {
		fn := &function{name: "var", file: path.Base(name), line: f.lines.Line(decl.Pos())}
		if d, ok := decl.(*ast.FuncDecl); ok && d.Body != nil && len(d.Body.List) > 0 {
			fn.name = d.Name.Name
			if d.Recv != nil {
				receiver, _, _ := strings.Cut(strings.TrimPrefix(types.ExprString(d.Recv.List[0].Type), "*"), "[")
				fn.name = receiver + "." + fn.name
			}
			f.count(fn, whole, d.Pos(), d.Body.Lbrace, d.Body.List)
		}
		ast.Inspect(decl, func(n ast.Node) bool { f.visit(fn, n); return true })
		list = append(list, fn)
	}
	return list, slices.ContainsFunc(syntax.Imports, func(s *ast.ImportSpec) bool { return s.Path.Value == `"seedlog/clock/task"` }), nil
}

func (f *file) visit(fn *function, n ast.Node) {
	switch n := n.(type) {
	case *ast.IfStmt:
		k := decision
		if len(n.Body.List) == 1 && errorTest.MatchString(types.ExprString(n.Cond)) {
			if _, returns := n.Body.List[0].(*ast.ReturnStmt); returns {
				k = passedOn
			}
		}
		f.count(fn, k, n.Pos(), n.Body.Lbrace, n.Body.List)
		if block, ok := n.Else.(*ast.BlockStmt); ok {
			f.count(fn, decision, n.Body.End(), block.Lbrace, block.List)
		}
	case *ast.CaseClause:
		f.count(fn, decision, n.Pos(), n.Colon, n.Body)
	case *ast.ForStmt:
		f.count(fn, decision, n.Pos(), n.Body.Lbrace, n.Body.List)
	case *ast.RangeStmt:
		f.count(fn, decision, n.Pos(), n.Body.Lbrace, n.Body.List)
	case *ast.FuncLit:
		f.count(fn, decision, n.Pos(), n.Body.Lbrace, n.Body.List)
	}
}

// count adds a branch to fn. Its heading runs from head to open, the brace or colon before its statements.
func (f *file) count(fn *function, k kind, head, open token.Pos, body []ast.Stmt) {
	first, end := open+1, open+1
	if len(body) > 0 {
		first, end = body[0].Pos(), body[len(body)-1].End()
	}
	if OnlyAsserts(f.name) || (k != whole && slices.ContainsFunc(body, Asserts)) {
		k = assertion
	}
	fn.all[k]++
	if f.ran(first) {
		return
	}
	fn.missed[k]++
	if k == whole || k == assertion {
		return
	}
	if n := len(fn.gaps); n > 0 && head < fn.gaps[n-1].end && fn.gaps[n-1].line <= f.lines.Line(head) {
		if k == decision {
			fn.gaps[n-1].within++
		}
		return
	}
	text := strings.Join(strings.Fields(string(f.content[f.lines.Offset(head):f.lines.Offset(open)])), " ")
	fn.gaps = append(fn.gaps, &gap{kind: k, line: f.lines.Line(head), text: text, end: end})
}

// OnlyAsserts reports whether the functions of a file only look for bugs.
func OnlyAsserts(file string) bool { return assertionFile.MatchString(file) }

// Asserts reports whether a statement reports a bug.
func Asserts(s ast.Stmt) bool {
	if e, ok := s.(*ast.ExprStmt); ok {
		call, ok := e.X.(*ast.CallExpr)
		return ok && assertionCall.MatchString(types.ExprString(call.Fun))
	}
	return false
}

// ran reports whether the last block that begins at or before a position has run.
func (f *file) ran(at token.Pos) bool {
	i, exact := slices.BinarySearchFunc(f.blocks, f.lines.Position(at), func(b cover.ProfileBlock, p token.Position) int {
		return cmp.Or(cmp.Compare(b.StartLine, p.Line), cmp.Compare(b.StartCol, p.Column))
	})
	if !exact {
		i--
	}
	return i >= 0 && f.blocks[i].Count > 0
}
