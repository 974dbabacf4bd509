package repocheck

import (
	"go/ast"
	"go/types"
	"regexp"
	"strings"

	"golang.org/x/tools/go/packages"

	"seedlog/checker"
)

var invariantNumber = regexp.MustCompile(`^"[CIRS][0-9]{1,2}"$`)

// invariantLiterals reports string literals such as "I4" that should be constants of checker/names.go.
// Packages below node and storage cannot import checker, so they may use literals that name a known invariant.
func invariantLiterals(pkg *packages.Package, path string) (out []problem) {
	broker := in(words("node/... storage/..."), path)
	if path == "checker" || (!broker && !in(words("checker/... scenarios/... cmd/internal/..."), path)) {
		return nil
	}
	report := func(lit *ast.BasicLit) {
		if !broker || checker.Statement(strings.Trim(lit.Value, `"`)) == "" {
			out = append(out, problem{pkg.Fset.Position(lit.Pos()), "the invariant " + lit.Value + "; instead: one of checker/names.go"})
		}
	}
	for _, f := range pkg.Syntax {
		for n := range ast.Preorder(f) {
			switch n := n.(type) {
			case *ast.BasicLit:
				if invariantNumber.MatchString(n.Value) {
					report(n)
				}
			case *ast.CallExpr:
				sig, _ := pkg.TypesInfo.TypeOf(n.Fun).(*types.Signature)
				for i, arg := range n.Args {
					if lit, ok := arg.(*ast.BasicLit); ok && sig != nil && i < sig.Params().Len() && sig.Params().At(i).Name() == "invariant" {
						report(lit)
					}
				}
			}
		}
	}
	return out
}
