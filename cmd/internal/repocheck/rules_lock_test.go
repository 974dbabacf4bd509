package repocheck

import (
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"slices"
)

// locks reports calls that may wait while a task.Mutex is held. It analyzes each function separately,
// statement by statement. A lock is identified by its expression, branches that fall through are merged, and a
// deferred Unlock holds the lock until the function ends.
func (w *walker) locks(f *ast.File) {
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Body != nil {
				w.block(n.Body.List, held{})
			}
		case *ast.FuncLit:
			w.block(n.Body.List, held{})
		}
		return true
	})
}

// held is the set of locks that are currently held, keyed by their source text, such as "s.mu".
type held map[string]bool

// block checks the statements, and reports whether control can reach the end of the block.
func (w *walker) block(list []ast.Stmt, h held) (goesOn bool) {
	for _, s := range list {
		if !w.stmt(s, h) {
			return false
		}
	}
	return true
}

func (w *walker) stmt(s ast.Stmt, h held) (goesOn bool) {
	switch s := s.(type) {
	case nil:
	case *ast.BlockStmt:
		return w.block(s.List, h)
	case *ast.LabeledStmt:
		return w.stmt(s.Stmt, h)
	case *ast.ReturnStmt:
		w.exprs(h, s.Results...)
		return false
	case *ast.BranchStmt:
		return s.Tok == token.FALLTHROUGH
	case *ast.DeferStmt:
		// Deferred calls are ignored. They run only when the function ends, so a deferred Unlock leaves the lock held
		// for the remaining statements.
	case *ast.ExprStmt:
		return w.exprStmt(s, h)
	case *ast.IfStmt:
		return w.ifStmt(s, h)
	case *ast.ForStmt:
		w.stmt(s.Init, h)
		w.exprs(h, s.Cond)
		w.loop(s.Body, h)
		w.stmt(s.Post, h)
	case *ast.RangeStmt:
		w.exprs(h, s.X)
		w.loop(s.Body, h)
	case *ast.SwitchStmt:
		w.stmt(s.Init, h)
		w.exprs(h, s.Tag)
		w.clauses(s.Body, h)
	case *ast.TypeSwitchStmt:
		w.stmt(s.Init, h)
		w.stmt(s.Assign, h)
		w.clauses(s.Body, h)
	default:
		w.reportWaits(s, h)
	}
	return true
}

func (w *walker) exprStmt(s *ast.ExprStmt, h held) bool {
	call, ok := s.X.(*ast.CallExpr)
	if !ok {
		w.exprs(h, s.X)
		return true
	}
	if name, lock := w.mutexCall(call); lock != "" {
		if lock == "Lock" {
			h[name] = true
		} else {
			delete(h, name)
		}
		return true
	}
	w.exprs(h, call)
	id, isName := call.Fun.(*ast.Ident)
	return !isName || id.Name != "panic"
}

func (w *walker) ifStmt(s *ast.IfStmt, h held) bool {
	w.stmt(s.Init, h)
	w.exprs(h, s.Cond)
	yes, no := maps.Clone(h), maps.Clone(h)
	yesOn := w.block(s.Body.List, yes)
	noOn := w.stmt(s.Else, no)
	clear(h)
	if yesOn {
		maps.Copy(h, yes)
	}
	if noOn {
		maps.Copy(h, no)
	}
	return yesOn || noOn
}

// loop checks the body twice, because the first iteration may leave a lock held.
func (w *walker) loop(body *ast.BlockStmt, h held) {
	before := len(w.problems)
	round := maps.Clone(h)
	w.block(body.List, round)
	if len(w.problems) == before {
		w.block(body.List, round)
	}
}

func (w *walker) clauses(body *ast.BlockStmt, h held) {
	after := maps.Clone(h)
	exhaustive := false
	var left []held
	for _, c := range body.List {
		clause := c.(*ast.CaseClause)
		exhaustive = exhaustive || clause.List == nil
		branch := maps.Clone(h)
		w.exprs(branch, clause.List...)
		if w.block(clause.Body, branch) {
			left = append(left, branch)
		}
	}
	if exhaustive && len(left) > 0 {
		clear(after)
	}
	for _, b := range left {
		maps.Copy(after, b)
	}
	clear(h)
	maps.Copy(h, after)
}

func (w *walker) exprs(h held, list ...ast.Expr) {
	for _, e := range list {
		if e != nil {
			w.reportWaits(e, h)
		}
	}
}

// reportWaits reports the calls within n that may wait, if a lock is held.
func (w *walker) reportWaits(n ast.Node, h held) {
	if len(h) == 0 {
		return
	}
	ast.Inspect(n, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncLit:
			return false
		case *ast.CallExpr:
			if w.waits(n) {
				w.report(n, "a call that may wait while %s is held; instead: unlock before it, or order the work by a task.Gate",
					slices.Sorted(maps.Keys(h))[0])
			}
		}
		return true
	})
}

// mutexCall returns the source text of x and the method name if call is x.Lock() or x.Unlock() on a
// task.Mutex. Otherwise it returns empty strings.
func (w *walker) mutexCall(call *ast.CallExpr) (name, method string) {
	sel, ok := call.Fun.(*ast.SelectorExpr)
	fn := w.callee(call)
	if !ok || fn == nil || (fn.Name() != "Lock" && fn.Name() != "Unlock") {
		return "", ""
	}
	if recv := fn.Signature().Recv(); recv == nil || !isTaskType(recv.Type(), "Mutex") {
		return "", ""
	}
	return types.ExprString(sel.X), fn.Name()
}

// waits reports whether a call may wait: it takes a *task.T, or it is T.Park, T.ParkHard or T.Sleep. Starting
// a task does not wait.
func (w *walker) waits(call *ast.CallExpr) bool {
	if fn := w.callee(call); fn != nil {
		if recv := fn.Signature().Recv(); recv != nil && isTaskType(recv.Type(), "T") {
			return slices.Contains(words("Park ParkHard Sleep"), fn.Name())
		}
		if fn.Pkg() != nil && fn.Pkg().Path() == taskPath && !slices.Contains(words("Enter Wait Push Pop"), fn.Name()) {
			return false
		}
	}
	sig, ok := w.pkg.TypesInfo.TypeOf(call.Fun).(*types.Signature)
	if !ok || sig.Params().Len() == 0 {
		return false
	}
	return isTaskType(sig.Params().At(0).Type(), "T")
}

func isTaskType(t types.Type, name string) bool {
	p, ok := t.(*types.Pointer)
	if !ok {
		return false
	}
	n, ok := p.Elem().(*types.Named)
	return ok && n.Obj().Name() == name && n.Obj().Pkg() != nil && n.Obj().Pkg().Path() == taskPath
}
