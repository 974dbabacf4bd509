package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// hiddenStatements reports the statements that hide in the header of an if or a switch, where they are easy to
// overlook. Two forms are usual in Go and are allowed: a declaration, and an assignment of the error that the
// condition tests. The header of a for may begin with any assignment, but not with a call.
func hiddenStatements(fset *token.FileSet, f *ast.File) (out []problem) {
	ast.Inspect(f, func(n ast.Node) bool {
		var header ast.Stmt
		var condition ast.Expr
		switch s := n.(type) {
		case *ast.IfStmt:
			header, condition = s.Init, s.Cond
		case *ast.SwitchStmt:
			header = s.Init
		case *ast.TypeSwitchStmt:
			header = s.Init
		case *ast.ForStmt:
			if call, ok := s.Init.(*ast.ExprStmt); ok {
				header = call
			}
		}
		if header != nil && !usualHeader(header, condition) {
			out = append(out, problem{fset.Position(header.Pos()), "a statement in the header of an if, a switch or a for; instead: give it its own line"})
		}
		return true
	})
	return out
}

func usualHeader(header ast.Stmt, condition ast.Expr) bool {
	assignment, ok := header.(*ast.AssignStmt)
	if !ok {
		return false
	}
	if assignment.Tok == token.DEFINE {
		return true
	}
	comparison, ok := condition.(*ast.BinaryExpr)
	testsError := ok && namesError(comparison.X)
	return testsError && namesError(assignment.Lhs[len(assignment.Lhs)-1])
}

func namesError(e ast.Expr) bool {
	id, ok := e.(*ast.Ident)
	return ok && (id.Name == "err" || strings.HasSuffix(id.Name, "Err"))
}

// crowdedAssignments reports the assignments of three or more separate values. In those it is hard to see which value
// goes where, and that all values are computed before the first one is stored. The results of one call are allowed.
func crowdedAssignments(fset *token.FileSet, f *ast.File) (out []problem) {
	for n := range ast.Preorder(f) {
		if s, ok := n.(*ast.AssignStmt); ok && len(s.Rhs) > 2 {
			out = append(out, problem{fset.Position(s.Pos()), "an assignment of three or more values; instead: write one statement for each"})
		}
	}
	return out
}

// mixedConditions reports each && that is an operand of || without parentheses.
func mixedConditions(fset *token.FileSet, f *ast.File) (out []problem) {
	for n := range ast.Preorder(f) {
		or, ok := n.(*ast.BinaryExpr)
		if !ok || or.Op != token.LOR {
			continue
		}
		for _, operand := range []ast.Expr{or.X, or.Y} {
			if and, ok := operand.(*ast.BinaryExpr); ok && and.Op == token.LAND {
				out = append(out, problem{fset.Position(and.Pos()), "a condition that mixes && and ||; instead: add parentheses, or name its parts"})
			}
		}
	}
	return out
}

func statementProblems(fset *token.FileSet, f *ast.File) []problem {
	return slices.Concat(hiddenStatements(fset, f), crowdedAssignments(fset, f), mixedConditions(fset, f))
}

// The check needs no types, so it also covers tests, all build tags and the modules in testdata.
func TestAStatementDoesOneThing(t *testing.T) {
	var problems []problem
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || path == ".":
			return err
		case d.IsDir() && (strings.HasPrefix(d.Name(), ".") || d.Name() == "node_modules" || path == "testdata/fixtures"):
			return fs.SkipDir
		case d.IsDir() || !strings.HasSuffix(path, ".go"):
			return nil
		}
		fset := token.NewFileSet()
		f, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
		if err == nil {
			problems = append(problems, statementProblems(fset, f)...)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	show(t, problems)
}

func TestStatementProblems(t *testing.T) {
	for code, want := range map[string]int{
		"if x := f(); x > 0 {}":            0,
		"if err = f(); err != nil {}":      0,
		"if x, err = f(); err == nil {}":   0,
		"switch x := f(); x {}":            0,
		"if x = f(); x > 0 {}":             1,
		"if x, err = f(); x > 0 {}":        1,
		"if x = f(); err != nil {}":        1,
		"if n++; n > 3 {}":                 1,
		"if n += 2; n > 3 {}":              1,
		"if f(); done {}":                  1,
		"if done {} else if f(); ready {}": 1,
		"switch x = f(); x {}":             1,
		"switch f(); x.(type) {}":          1,
		"for x = f(); x > 0; x-- {}":       0,
		"for f(); !done; {}":               1,

		"a, b = b, a":       0,
		"a, b, c := f()":    0,
		"a, b, c = 1, 2, 3": 1,

		"_ = a || b || c":           0,
		"_ = (a && b) || c":         0,
		"_ = a && (b || c)":         0,
		"_ = a && b || c":           1,
		"_ = a || b && c || d && e": 2,
	} {
		fset := token.NewFileSet()
		f, err := parser.ParseFile(fset, "p.go", "package p; func _() { "+code+" }", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(statementProblems(fset, f)); got != want {
			t.Errorf("%s: %d problems, want %d", code, got, want)
		}
	}
}
