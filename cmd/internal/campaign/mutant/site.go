package mutant

// This file finds the mechanical changes that a source file allows, and compiles them in.

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strings"

	"seedlog/cmd/internal/campaign/reach"
)

// change is a kind of mechanical change.
type change string

const (
	drop       change = "drop"  // skips a statement
	forceTrue  change = "true"  // evaluates a condition, and then takes it as true
	forceFalse change = "false" // the same for false
	moveBound  change = "bound" // exchanges < and <=, or > and >=
)

// site is one change to one statement or expression.
type site struct {
	source *source
	fn     *ast.FuncDecl
	node   ast.Node
	change change
}

var (
	// simulatorOnly matches code that has no effect in production.
	simulatorOnly = regexp.MustCompile(`^!?task\.(Buggify|Checked|Audit)\(`)
	// Nearly any run fails if one half of a lock is missing, or if success counts as an error. Such mutants would flatter the search.
	locking   = regexp.MustCompile(`\.R?(Lock|Unlock)\(\)$`)
	errorTest = regexp.MustCompile(`^[\w.]*[eE]rr ([!=]=) nil$`)
)

// mutants returns every mutant of the file's functions.
func (s *source) mutants() (list []*Mutant) {
	for _, decl := range s.syntax.Decls {
		fn, ok := decl.(*ast.FuncDecl)
		if !ok || fn.Body == nil || slices.Contains([]string{"init", "String", "Error"}, fn.Name.Name) {
			continue
		}
		finder := &siteFinder{source: s, fn: fn, seen: make(map[string]int)}
		ast.Inspect(fn.Body, finder.visit)
		list = append(list, finder.found...)
	}
	return list
}

// siteFinder collects the mutants of one function.
type siteFinder struct {
	*source
	fn    *ast.FuncDecl
	seen  map[string]int // how often each change of each text has occurred
	found []*Mutant
}

func (f *siteFinder) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.GenDecl:
		return n.Tok == token.VAR // a constant cannot depend on the active mutant
	case *ast.BlockStmt:
		f.dropEach(n.List)
	case *ast.CaseClause:
		if slices.ContainsFunc(n.Body, reach.Asserts) {
			return false
		}
		f.dropEach(n.Body)
	case *ast.IfStmt:
		if slices.ContainsFunc(n.Body.List, reach.Asserts) || f.onlyInSimulator(n.Cond) {
			return false
		}
		f.force(n.Cond, forceTrue, forceFalse)
	case *ast.SwitchStmt:
		for _, stmt := range n.Body.List {
			if clause := stmt.(*ast.CaseClause); n.Tag == nil && !slices.ContainsFunc(clause.Body, reach.Asserts) {
				for _, condition := range clause.List {
					f.force(condition, forceTrue, forceFalse)
				}
			}
		}
	case *ast.BinaryExpr:
		f.visitBinary(n)
	}
	return true
}

// onlyInSimulator reports whether production always takes the same branch at a condition.
func (f *siteFinder) onlyInSimulator(condition ast.Expr) bool {
	if both, ok := condition.(*ast.BinaryExpr); ok {
		never := func(e ast.Expr) bool { return f.onlyInSimulator(e) && !strings.HasPrefix(f.text(e), "!") }
		return both.Op == token.LAND && (never(both.X) || never(both.Y))
	}
	return simulatorOnly.MatchString(f.text(condition))
}

func (f *siteFinder) visitBinary(n *ast.BinaryExpr) {
	switch n.Op {
	case token.LSS, token.LEQ, token.GTR, token.GEQ:
		f.add(n, moveBound)
	case token.LAND, token.LOR:
		// Each operand gets the value that removes it from the condition, as if its author had forgotten it.
		neutral := forceTrue
		if n.Op == token.LOR {
			neutral = forceFalse
		}
		for _, operand := range []ast.Expr{n.X, n.Y} {
			if chain, ok := operand.(*ast.BinaryExpr); !ok || chain.Op != n.Op {
				f.force(operand, neutral)
			}
		}
	}
}

func (f *siteFinder) force(condition ast.Expr, changes ...change) {
	test := errorTest.FindStringSubmatch(f.text(condition))
	for _, c := range changes {
		alwaysFails := test != nil && (test[1] == "!=") == (c == forceTrue)
		if !alwaysFails && !f.onlyInSimulator(condition) {
			f.add(condition, c)
		}
	}
}

// dropEach adds the statements without which the function still compiles.
func (f *siteFinder) dropEach(list []ast.Stmt) {
	for _, stmt := range list {
		droppable := false
		switch stmt := stmt.(type) {
		case *ast.ExprStmt, *ast.DeferStmt, *ast.IncDecStmt:
			droppable = !reach.Asserts(stmt) && !locking.MatchString(f.text(stmt)) && !simulatorOnly.MatchString(f.text(stmt))
		case *ast.AssignStmt:
			droppable = stmt.Tok != token.DEFINE
		case *ast.BranchStmt:
			droppable = stmt.Tok == token.BREAK || stmt.Tok == token.CONTINUE
		}
		if droppable {
			f.add(stmt, drop)
		}
	}
}

// add names a mutant by its text instead of its line, so that the name survives changes to other code.
func (f *siteFinder) add(n ast.Node, c change) {
	text := strings.Join(strings.Fields(f.text(n)), " ")
	key := string(c) + " " + text
	f.seen[key]++
	pkg := strings.ReplaceAll(path.Dir(f.path), "/", ".")
	name := fmt.Sprintf("%s-%s-%s-%.3x", pkg, f.names(f.fn)[0], c, sha256.Sum256(fmt.Append(nil, key, " ", f.seen[key])))

	verb := map[change]string{drop: "drops", forceTrue: "takes as true", forceFalse: "takes as false", moveBound: "moves the bound of"}[c]
	f.found = append(f.found, &Mutant{
		Name: name, ID: name, site: &site{f.source, f.fn, n, c},
		Doc: fmt.Sprintf("%s:%d %s: %.160s", f.path, f.lines.Line(n.Pos()), verb, text),
	})
}

// wrapSites surrounds the code of each drawn mutant with a call of its mutantswitch.Site. All lines keep their numbers.
func (v *variant) wrapSites() {
	// Sites can nest, and insertions at one position keep their order. So the outer site must open first and close last.
	// Among the sites of one expression, moveBound must be innermost, because it takes the expression apart.
	slices.SortFunc(v.drawn, func(a, b *Mutant) int {
		return cmp.Or(
			cmp.Compare(a.site.node.Pos(), b.site.node.Pos()),
			cmp.Compare(b.site.node.End(), a.site.node.End()),
			cmp.Compare(nesting[a.site.change], nesting[b.site.change]),
		)
	})

	for _, m := range v.drawn {
		variable := fmt.Sprintf("_site%.8x", sha256.Sum256([]byte(m.Name)))
		v.append(fmt.Sprintf("var %s = _mutant.NewSite(%q)", variable, m.Name))
		v.insert(m.site.fn.Body.Lbrace+1, variable+".Enter();")

		switch n := m.site.node; m.site.change {
		case drop:
			v.insert(n.Pos(), "if "+variable+".Choose(true, false) { ")
			defer v.insert(n.End(), " }")
		case moveBound: // `a < b` becomes `Compare(site, a, "<", b)`
			comparison := n.(*ast.BinaryExpr)
			v.insert(n.Pos(), "_mutant.Compare("+variable+", ")
			v.insert(comparison.OpPos, `, "`)
			v.insert(comparison.OpPos+token.Pos(len(comparison.Op.String())), `",`)
			defer v.insert(n.End(), ")")
		default:
			v.insert(n.Pos(), variable+".Choose(")
			defer v.insert(n.End(), ", "+string(m.site.change)+")")
		}
	}
}

var nesting = map[change]int{drop: 0, forceTrue: 1, forceFalse: 2, moveBound: 3}
