package repocheck

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
)

// wait reports a wait whose deadline contradicts its purpose. The simulator fails a run in which a task has work while
// it waits for a change, but it can judge only the waits that a run reaches. See docs/internals/simulation-extending.md.
func (w *walker) wait(call *ast.CallExpr) {
	if !in(words("node/... storage/..."), w.path) || len(call.Args) == 0 {
		return
	}

	deadline := call.Args[len(call.Args)-1]
	switch w.clockName(call.Fun) {
	case "(*task.Signal).Wait", "(*task.T).Park":
		if w.restarts(deadline, w.round(), map[types.Object]bool{}) && !w.testsTimeout() {
			w.report(call, "a wait for a change whose deadline starts anew in each round; instead: Signal.Sleep or T.Poll, or set the deadline before the loop")
		}
	case "(*task.Signal).Sleep", "(*task.T).Poll":
		if w.clockName(deadline) == "Never" && !w.excused(call, "//unchecked:") {
			w.report(call, "a pause without a deadline hides lost wake-ups; instead: Signal.Wait or T.Park, or end the line with //unchecked: why")
		}
	}
}

// clockName returns the name of a method or constant of package clock or task, and "" for any other expression.
func (w *walker) clockName(e ast.Expr) string {
	selector, ok := e.(*ast.SelectorExpr)
	if !ok {
		return ""
	}
	object := w.pkg.TypesInfo.Uses[selector.Sel]
	if object == nil || object.Pkg() == nil || !matches("seedlog/clock/...", object.Pkg().Path()) {
		return ""
	}
	if method, ok := object.(*types.Func); ok {
		return strings.NewReplacer("seedlog/clock/", "", "seedlog/", "").Replace(method.FullName())
	}
	return object.Name()
}

// round returns the body of the innermost loop or function around the current node.
func (w *walker) round() ast.Node {
	for _, n := range slices.Backward(w.stack) {
		switch n := n.(type) {
		case *ast.ForStmt:
			return n.Body
		case *ast.RangeStmt:
			return n.Body
		case *ast.FuncLit:
			return n.Body
		case *ast.FuncDecl:
			return n.Body
		}
	}
	return w.stack[0]
}

// restarts reports whether an instant may be a fixed time after the present. It follows the variables that are declared
// in the round. The others keep their values between two rounds, as a timer does.
func (w *walker) restarts(e ast.Expr, round ast.Node, followed map[types.Object]bool) bool {
	anyRestarts := func(list []ast.Expr) bool {
		return slices.ContainsFunc(list, func(e ast.Expr) bool { return w.restarts(e, round, followed) })
	}

	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		v := w.pkg.TypesInfo.ObjectOf(e)
		if followed[v] || v.Pos() < round.Pos() || v.Pos() > round.End() {
			return false
		}
		followed[v] = true
		return anyRestarts(w.assignedTo(v, round))
	case *ast.CallExpr:
		switch w.clockName(e.Fun) {
		case "(*task.T).Now", "(*task.T).Deadline", "(clock.Clock).Now":
			return true
		case "(clock.Instant).Add":
			return w.restarts(e.Fun.(*ast.SelectorExpr).X, round, followed)
		}
		return w.pkg.TypesInfo.Types[e.Fun].IsBuiltin() && anyRestarts(e.Args) // min or max
	}
	return false
}

// assignedTo returns the expressions that a block assigns to the variable v.
func (w *walker) assignedTo(v types.Object, block ast.Node) (values []ast.Expr) {
	for n := range ast.Preorder(block) {
		assignment, ok := n.(*ast.AssignStmt)
		if !ok || len(assignment.Lhs) != len(assignment.Rhs) {
			continue
		}
		for i, left := range assignment.Lhs {
			if name, ok := left.(*ast.Ident); ok && w.pkg.TypesInfo.ObjectOf(name) == v {
				values = append(values, assignment.Rhs[i])
			}
		}
	}
	return values
}

// testsTimeout reports whether the current call's result is compared with task.TimedOut. Such a wait has an idle
// timeout: its task acts only if the whole time has passed.
func (w *walker) testsTimeout() bool {
	comparison, ok := w.stack[len(w.stack)-1].(*ast.BinaryExpr)
	return ok && w.clockName(comparison.Y) == "TimedOut"
}
