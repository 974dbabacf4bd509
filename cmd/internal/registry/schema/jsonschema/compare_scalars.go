package jsonschema

import (
	"math/big"

	"seedlog/cmd/internal/registry/schema"
)

// coversValues validates each of the values that the writer may allow.
func (c *comparison) coversValues(r *node, w written, values []any) (found problems) {
	for _, value := range values {
		if len(found) == schema.ProblemsMax || !c.spend(1) {
			break
		}
		if !c.mayAllow(w, value) {
			continue
		}
		v := validator{meter: c.meter}
		switch bad := v.check(r, value, nil); {
		case v.obstacle != "":
			return problem("%s for the reader's %s", undecided, v.obstacle)
		case bad != nil:
			text := encode(value)
			c.spendText(text)
			found.add(c.below(bad.path, problem("the writer allows %s, but the reader refuses it: %s", clip(text, 100), bad.reason)))
		}
	}
	return found
}

func (c *comparison) mayAllow(w written, value any) bool {
	return w.kinds&c.kindOf(value) != 0 && !w.has(func(n *node) bool {
		v := validator{meter: c.meter}
		return v.check(n, value, nil) != nil && v.obstacle == ""
	})
}

func (c *comparison) coversNumbers(r *node, w written) (found problems) {
	const format = "the reader's numbers must be %s, but the writer allows others: relax or remove the reader's %s"
	if r.minimum != nil && !w.has(func(n *node) bool { return c.within(n.minimum, r.minimum, lower) }) {
		found.add(problem(format, r.minimum.describe(lower), "minimum"))
	}
	if r.maximum != nil && !w.has(func(n *node) bool { return c.within(n.maximum, r.maximum, upper) }) {
		found.add(problem(format, r.maximum.describe(upper), "maximum"))
	}
	if r.multipleOf != nil && !c.allMultiples(w, r.multipleOf.value) {
		found.add(problem(format, "multiples of "+clip(string(r.multipleOf.text), 40), "multipleOf"))
	}
	return found
}

func (c *comparison) allMultiples(w written, divisor *big.Rat) bool {
	return (w.kinds&kindFraction == 0 && c.isMultiple(big.NewRat(1, 1), divisor)) ||
		w.has(func(n *node) bool { return n.multipleOf != nil && c.isMultiple(n.multipleOf.value, divisor) })
}

func coversStrings(r *node, w written) problems {
	found := coversSpan(r.length, w.span(func(n *node) span { return n.length }), "Length")
	switch {
	case r.pattern == nil || w.has(func(n *node) bool { return samePattern(n.pattern, r.pattern) }):
	case w.has(func(n *node) bool { return n.pattern != nil }):
		found.add(undecidedFor("pattern " + quote(r.pattern.text)))
	default:
		found.add(problem("the reader has the pattern %s, but the writer has none: remove it", quote(r.pattern.text)))
	}
	return found
}

// coversSpan takes the end of the keywords' names, such as Items for minItems and maxItems.
func coversSpan(r, w span, keyword string) (found problems) {
	if r.min > w.min {
		found.add(problem("the reader's min%s is %d, but the writer allows %d: lower or remove it", keyword, r.min, w.min))
	}
	if r.max < w.max {
		found.add(problem("the reader's max%s is %d, but the writer allows more: raise or remove it", keyword, r.max))
	}
	return found
}
