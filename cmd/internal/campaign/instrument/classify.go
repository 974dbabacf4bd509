package instrument

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"

	"seedlog/sim/guard"
)

// These patterns use identifiers to recognize guards: branches that handle an error or reject something, such
// as a stale epoch. A wrong guess does little harm. It only changes how hard the coverage-guided search tries
// to reach the branch, and whether reports list the branch.
var (
	// errorName matches an expression that holds an error or an error code.
	errorName = regexp.MustCompile(`(^|\.)(err|code|failure)(\(\))?$|(Err|Code)(\(\))?$`)
	// errorTest matches the names that are used to test for a specific error.
	errorTest = regexp.MustCompile(`^errors\.(Is|As|AsType)$|^kerr\.|(^|\.)[Ee]rr[A-Z]`)
	// newError matches the names that are used to create an error.
	newError  = regexp.MustCompile(`^kerr\.|^errors\.New$|Errorf$|(^|\.)[Ee]rr[A-Z]|[a-z]Error$|(?i:(^|\.)(refus|reject|invalid|corrupt|malformed|fail))`)
	fenceName = regexp.MustCompile(`(?i)epoch|generation|fenc|incarnation|stale|topicid`)
	// assertion matches the calls that report a bug. Such a branch must never be taken, so it is not a guard.
	assertion = regexp.MustCompile(`^panic$|\.Violated$`)
	// assertionFile matches the files whose functions only look for bugs.
	assertionFile = regexp.MustCompile(`/(assert|audit)\.go$`)
)

func classify(cond ast.Expr, body []ast.Stmt) guard.Kind {
	switch {
	case asserts(body):
		return guard.Plain
	case testsFailure(cond):
		return guard.Error
	case mentions(cond, fenceName) && (rejects(body) || leaves(body)):
		return guard.Fence
	case rejects(body):
		return guard.Rejection
	}
	return guard.Plain
}

func classifyClause(tag ast.Node, clause *ast.CaseClause) guard.Kind {
	switch {
	case asserts(clause.Body):
		return guard.Plain
	case slices.ContainsFunc(clause.List, func(e ast.Expr) bool { return mentions(e, errorTest) }):
		return guard.Error
	case rejects(clause.Body) && mentions(tag, fenceName):
		return guard.Fence
	case rejects(clause.Body):
		return guard.Rejection
	}
	return guard.Plain
}

// comparesError reports whether e compares an error or an error code with nil or 0.
func comparesError(e ast.Expr, op token.Token) bool {
	b, ok := ast.Unparen(e).(*ast.BinaryExpr)
	if !ok || b.Op != op {
		return false
	}
	zero := types.ExprString(b.Y)
	return (zero == "nil" || zero == "0") && errorName.MatchString(types.ExprString(b.X))
}

func testsSuccess(cond ast.Expr) bool { return comparesError(cond, token.EQL) }

func testsFailure(cond ast.Expr) bool {
	if and, ok := ast.Unparen(cond).(*ast.BinaryExpr); ok && and.Op == token.LAND {
		return testsFailure(and.X) || testsFailure(and.Y)
	}
	return comparesError(cond, token.NEQ) || mentions(cond, errorTest)
}

func rejects(body []ast.Stmt) bool { return !asserts(body) && directlyMentions(body, newError) }

func asserts(body []ast.Stmt) bool { return directlyMentions(body, assertion) }

func leaves(body []ast.Stmt) bool {
	return slices.ContainsFunc(body, func(s ast.Stmt) bool {
		switch s.(type) {
		case *ast.ReturnStmt, *ast.BranchStmt:
			return true
		}
		return false
	})
}

// directlyMentions reports whether a return, assignment or call in body contains an identifier that matches
// the pattern. It ignores nested blocks.
func directlyMentions(body []ast.Stmt, name *regexp.Regexp) bool {
	return slices.ContainsFunc(body, func(s ast.Stmt) bool {
		switch s.(type) {
		case *ast.ReturnStmt, *ast.AssignStmt, *ast.ExprStmt:
			return mentions(s, name)
		}
		return false
	})
}

// mentions reports whether n contains a plain or qualified identifier that matches the pattern. It ignores
// function literals.
func mentions(n ast.Node, name *regexp.Regexp) (found bool) {
	ast.Inspect(n, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncLit:
			return false
		case *ast.Ident, *ast.SelectorExpr:
			found = found || name.MatchString(types.ExprString(n.(ast.Expr)))
		}
		return !found
	})
	return found
}
