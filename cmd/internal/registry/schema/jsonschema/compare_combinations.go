package jsonschema

import "slices"

func (c *comparison) coversCombinations(r *node, w written) (found problems) {
	for _, part := range r.allOf {
		found.add(c.covers(part, w))
	}
	found.add(c.coversChoice("anyOf", r.anyOf, w))
	found.add(c.coversChoice("oneOf", r.oneOf, w))
	checksOverlap := c.warn || (c.checksNewOneOf && !w.has(func(n *node) bool { return len(n.oneOf) > 0 }))
	if checksOverlap && c.addsOverlap(r.oneOf, w) {
		found.add(problem("the reader's oneOf has more alternatives, and refuses a value that fits two of them: use anyOf, or tell them apart"))
	}
	if r.not != nil && !c.excludes(w, r.not) {
		found.add(undecidedFor(`"not"`))
	}
	if r.condition != nil {
		found.add(c.coversCondition(r, w))
	}
	return found
}

// addsOverlap reports whether the reader's oneOf has grown, and a value that is written may fit two of its branches.
func (c *comparison) addsOverlap(branches []*node, w written) bool {
	if w.has(func(n *node) bool { return len(n.oneOf) >= len(branches) }) {
		return false
	}
	for i, branch := range branches {
		values := c.narrow(w, branch)
		for _, other := range branches[:i] {
			if !c.spend(10) || !c.isEmpty(c.narrow(values, other)) {
				return true
			}
		}
	}
	return false
}

// isEmpty reports whether it is certain that no value fits, for its type, its enum or a required property. Unless the
// comparison warns, a property with a default counts as required, because pydantic writes the tag of a union so.
func (c *comparison) isEmpty(w written) bool {
	hasNoValue := func(w written) bool {
		values, finite := w.candidates()
		return finite && c.spend(len(values)) && !slices.ContainsFunc(values, func(value any) bool { return c.mayAllow(w, value) })
	}
	return hasNoValue(w) || (w.kinds == kindObject && w.has(func(n *node) bool {
		conflicts := func(name string) bool { return c.spend(len(w.nodes)) && hasNoValue(c.property(w, name)) }
		defaultConflicts := func(m member) bool { return c.spend(1) && m.schema.hasDefault && conflicts(m.name) }
		return slices.ContainsFunc(n.required, conflicts) || (!c.warn && slices.ContainsFunc(n.properties, defaultConflicts))
	}))
}

// coversChoice looks for a branch of the reader for each kind of value.
func (c *comparison) coversChoice(keyword string, branches []*node, w written) problems {
	if len(branches) == 0 || slices.ContainsFunc(branches, func(branch *node) bool { return c.includes(w, branch) }) {
		return nil
	}
	for kind := kindNull; kind <= kindObject; kind <<= 1 {
		if w.kinds&kind == 0 {
			continue
		}
		if found := c.coversKind(keyword, branches, w.only(kind)); len(found) > 0 {
			return found
		}
	}
	return nil
}

// coversKind reports the problems of the branch that has the fewest.
func (c *comparison) coversKind(keyword string, branches []*node, w written) problems {
	if values, finite := w.candidates(); finite {
		return c.coversValues(&node{limits: noLimits, anyOf: branches}, w, values)
	}
	var closest problems
	tried := 0
	for _, branch := range branches {
		if branch.kinds&w.kinds == 0 {
			continue
		}
		found := c.covers(branch, w)
		if len(found) == 0 {
			return nil
		}
		tried++
		if closest == nil || len(found) < len(closest) {
			closest = found
		}
	}
	if tried == 1 {
		return closest
	}
	found := problem("no alternative of the reader's %s allows every %s that the writer allows: "+
		"keep each of the writer's alternatives, and change it only compatibly", keyword, w.kinds)
	found.add(c.explained("in the closest alternative, ", closest))
	return found
}

// excludes reports whether it is certain that no value that is written fits the subschema of the reader's "not".
func (c *comparison) excludes(w written, not *node) bool {
	refused := c.narrow(anyValue, not).only(w.kinds)
	if refused.kinds == 0 {
		return true
	}
	if values, finite := refused.candidates(); finite {
		return !slices.ContainsFunc(values, func(value any) bool {
			return c.exhausted() || (c.mayAllow(refused, value) && c.mayAllow(w, value))
		})
	}
	return w.has(func(n *node) bool { return n.not != nil && len(c.covers(n.not, refused)) == 0 })
}

func (c *comparison) coversCondition(r *node, w written) (found problems) {
	i := slices.IndexFunc(w.nodes, func(n *node) bool { return c.equal(r.condition, n.condition) })
	if i >= 0 {
		found.add(c.explained(`in "then", `, c.covers(r.then, c.narrow(w, w.nodes[i].condition, w.nodes[i].then))))
		found.add(c.explained(`in "else", `, c.covers(r.otherwise, c.narrow(w, w.nodes[i].otherwise))))
	} else if len(c.covers(r.then, w)) > 0 || len(c.covers(r.otherwise, w)) > 0 {
		found = undecidedFor(`"if"`)
	}
	return found
}
