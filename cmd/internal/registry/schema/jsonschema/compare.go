package jsonschema

import (
	"cmp"
	"fmt"
	"slices"

	"seedlog/cmd/internal/registry/schema"
)

const undecided = "compatibility cannot be decided"

// problems have paths that are relative to the subschemas that were compared.
type problems []schema.Problem

func problem(format string, args ...any) problems {
	return problems{{Reason: fmt.Sprintf(format, args...)}}
}

func undecidedFor(keyword string) problems {
	return problem("%s for the reader's %s: keep it as the writer has it, or remove it", undecided, keyword)
}

func (ps *problems) add(more problems) {
	for _, p := range more {
		if len(*ps) < schema.ProblemsMax && !slices.Contains(*ps, p) {
			*ps = append(*ps, p)
		}
	}
}

// comparison proves that a reader allows every value that a writer allows. It follows Confluent's registry in two
// rules that can accept a reader which refuses some value:
//   - The reader may require a property that the writer does not, if it has a default for it.
//   - The reader's oneOf counts as anyOf, so its alternatives may overlap.
//
// If warn is set, it reports the first case, and the second one if the reader adds alternatives.
type comparison struct {
	equality
	warn bool
	// checksNewOneOf reports the second case where the writer has no oneOf.
	checksNewOneOf bool

	answers map[question]*answer
	// proven lists the questions without problems, in the order of their answers.
	proven []question
}

type question struct {
	reader  *node
	written string
}

// answer has no problems while its question is open. That assumption ends the recursion of recursive schemas.
type answer struct {
	problems problems
	used     bool
}

func (c *comparison) run(reader, writer *node) []schema.Problem {
	c.equality = equality{new(meter), map[pair]bool{}}
	c.answers = map[question]*answer{}

	found := slices.Clone(c.covers(reader, c.narrow(anyValue, writer)))
	if c.exhausted() {
		found = problem("%s, because the combinations of $ref, allOf, anyOf and oneOf take too much work to compare", undecided)
	}
	for i := range found {
		found[i].Path = cmp.Or(found[i].Path, "/")
	}
	return found
}

// covers says why the reader's node may refuse a value that is written. The caller must not change the result.
func (c *comparison) covers(r *node, w written) problems {
	defer c.leave()
	r = r.resolved()
	if !c.enter() || w.kinds == 0 || r.allowsAll() || c.includes(w, r) {
		return nil
	}
	q := question{r, w.key()}
	if a := c.answers[q]; a != nil {
		a.used = true
		c.spend(len(a.problems))
		return a.problems
	}
	c.spend(30 + 10*len(w.nodes))
	a := new(answer)
	mark := len(c.proven)
	c.answers[q] = a
	a.problems = c.decide(r, w)
	c.spend(10 * len(a.problems))
	if len(a.problems) == 0 {
		c.proven = append(c.proven, q)
	} else if a.used {
		c.forgetSince(mark)
	}
	return a.problems
}

// forgetSince drops the proofs that may rest on a wrong assumption.
func (c *comparison) forgetSince(mark int) {
	for _, q := range c.proven[mark:] {
		delete(c.answers, q)
	}
	c.proven = c.proven[:mark]
}

func (c *comparison) includes(w written, r *node) bool {
	return c.spend(len(w.nodes)) && w.has(func(n *node) bool { return c.equal(r, n) })
}

// below moves problems to the path of an item or a property.
func (m *meter) below(path string, found problems) problems {
	found = slices.Clone(found)
	for i := range found {
		found[i].Path = path + found[i].Path
		m.spend(4)
		m.spendText(found[i].Path)
	}
	return found
}

func (c *comparison) decide(r *node, w written) problems {
	if values, finite := w.candidates(); finite {
		return c.coversValues(r, w, values)
	}
	found := c.coversKeywords(r, w)
	if len(found) == 0 {
		return nil
	}
	if w.taken < len(w.choices) {
		return c.coversBranches(r, w)
	}
	for _, n := range w.nodes {
		if n.obstacle != "" {
			return problem("%s for the writer's %s", undecided, n.obstacle)
		}
	}
	return found
}

// coversBranches takes the writer's next choice. It stops at the first branch with problems, because choices multiply.
func (c *comparison) coversBranches(r *node, w written) problems {
	branches := w.choices[w.taken]
	w.taken++
	for _, branch := range branches {
		if found := c.covers(r, c.narrow(w, branch)); len(found) > 0 || c.exhausted() {
			return found
		}
	}
	return nil
}

func (c *comparison) coversKeywords(r *node, w written) (found problems) {
	for _, size := range r.sizes() {
		c.spend(size * (1 + len(w.nodes)))
	}
	switch {
	case c.exhausted():
		return nil
	case r.obstacle != "":
		return problem("%s for the reader's %s", undecided, r.obstacle)
	case r.kinds == 0:
		return problem("the reader allows no value here, but the writer does")
	case r.enum != nil:
		return problem("the reader allows only the values of its enum or const, but the writer allows others: remove the keyword")
	case w.kinds&^r.kinds != 0:
		return problem("the writer allows %s, but the reader only %s: add the writer's type to the reader", w.kinds, r.kinds)
	}
	if w.kinds&kindNumber != 0 {
		found.add(c.coversNumbers(r, w))
	}
	if w.kinds&kindString != 0 {
		found.add(coversStrings(r, w))
	}
	if w.kinds&kindArray != 0 {
		found.add(c.coversArrays(r, w))
	}
	if w.kinds&kindObject != 0 {
		found.add(c.coversObjects(r, w))
	}
	found.add(c.coversCombinations(r, w))
	return found
}
