package repocheck

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"time"
)

// longTimeout is the shortest duration that rarely passes in a simulated run.
const longTimeout = 5 * time.Second

// timeouts reports the constants of at least longTimeout that the simulator cannot shorten. These are expressions
// such as 10*time.Second, and constants whose names end in Ms. The defaults and bounds of settings are exempt.
func (w *walker) timeouts(f *ast.File) {
	if !in(words("node/... storage/..."), w.path) || w.path == "node/config" {
		return
	}
	report := func(n ast.Node) {
		if !w.excused(n, "//fixed:") {
			w.report(n, "a fixed timeout; instead: task.Timeout, task.Knob, or end the line with //fixed: why the simulator cannot shorten it")
		}
	}
	knobs := w.knobArguments()
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.ValueSpec:
			for _, name := range n.Names {
				c, isConstant := w.pkg.TypesInfo.Defs[name].(*types.Const)
				if isConstant && knobs[c] {
					return false
				}
				if isConstant && strings.HasSuffix(c.Name(), "Ms") && atLeast(c.Val(), longTimeout.Milliseconds()) {
					report(n)
				}
			}
		case *ast.CallExpr:
			return !w.callsTask(n, "Timeout", "Knob")
		case *ast.BinaryExpr, *ast.SelectorExpr:
			if tv := w.pkg.TypesInfo.Types[n.(ast.Expr)]; tv.Value != nil {
				if isNewDuration(n) && tv.Type.String() == "time.Duration" && atLeast(tv.Value, int64(longTimeout)) {
					report(n)
				}
				return false
			}
		}
		return true
	})
}

// knobArguments returns the constants that the package passes to task.Knob.
func (w *walker) knobArguments() map[types.Object]bool {
	found := map[types.Object]bool{}
	for _, f := range w.pkg.Syntax {
		for n := range ast.Preorder(f) {
			if call, ok := n.(*ast.CallExpr); ok && w.callsTask(call, "Knob") {
				usual, _ := call.Args[len(call.Args)-1].(*ast.Ident)
				found[w.pkg.TypesInfo.Uses[usual]] = true
			}
		}
	}
	return found
}

// callsTask reports whether the call is to one of the named functions or types of package task.
func (w *walker) callsTask(call *ast.CallExpr, names ...string) bool {
	fun := call.Fun
	if instance, ok := fun.(*ast.IndexExpr); ok {
		fun = instance.X
	}
	selector, ok := fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	object := w.pkg.TypesInfo.Uses[selector.Sel]
	return object != nil && object.Pkg() != nil && object.Pkg().Path() == taskPath && slices.Contains(names, object.Name())
}

// isNewDuration reports whether an expression is a product or has a unit such as time.Hour. Any other only refers to
// constants that are checked where they are declared.
func isNewDuration(n ast.Node) bool {
	if product, ok := n.(*ast.BinaryExpr); ok && product.Op == token.MUL {
		return true
	}
	return slices.ContainsFunc(slices.Collect(ast.Preorder(n)), func(n ast.Node) bool {
		id, ok := n.(*ast.Ident)
		return ok && id.Name == "time"
	})
}

func atLeast(v constant.Value, least int64) bool {
	n, ok := constant.Int64Val(constant.ToInt(v))
	return ok && n >= least
}
