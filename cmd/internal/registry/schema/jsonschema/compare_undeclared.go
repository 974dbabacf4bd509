package jsonschema

import "slices"

// underPattern returns the subschemas that the writer's patternProperties have for the same pattern.
func (c *comparison) underPattern(w written, p *pattern) (nodes []*node) {
	for _, n := range w.nodes {
		if !c.spend(1 + len(n.patternProperties)/8) {
			break
		}
		if schema := n.underPattern(p); schema != nil {
			nodes = append(nodes, schema)
		}
	}
	return nodes
}

func (n *node) underPattern(p *pattern) *node {
	i := slices.IndexFunc(n.patternProperties, func(own patternProperty) bool { return samePattern(own.pattern, p) })
	if i < 0 {
		return nil
	}
	return n.patternProperties[i].schema
}

// coversPattern compares the properties that match one of the reader's patternProperties.
func (c *comparison) coversPattern(p patternProperty, w written) problems {
	name := "patternProperties " + quote(p.pattern.text)
	if same := c.underPattern(w, p.pattern); len(same) > 0 {
		return c.below("/*", c.explained("in "+name+", ", c.covers(p.schema, c.narrow(anyValue, same...))))
	}
	found, doubtful := c.coversOthers(p.schema, w, p.pattern.excludes)
	switch {
	case len(found) == 0:
		return nil
	case doubtful:
		return undecidedFor(name)
	}
	return c.below("/*", c.explained("only the reader has "+name+", and ", found))
}

// coversAdditional compares the properties that neither schema declares, and that match none of the reader's patterns.
func (c *comparison) coversAdditional(r *node, w written) problems {
	found, doubtful := c.coversOthers(r.additionalProperties, w, func(p *pattern) bool {
		return !c.spend(len(r.patternProperties)/8) || r.underPattern(p) != nil
	})
	switch {
	case len(found) == 0:
		return nil
	case doubtful && len(r.patternProperties) > 0:
		return undecidedFor("patternProperties")
	case r.additionalProperties.allowsNothing():
		return problem("the reader's content model is closed, but the writer allows properties that it does not declare: " +
			"allow them with additionalProperties or patternProperties")
	}
	return c.below("/*", c.explained("under the reader's additionalProperties, ", found))
}

// coversOthers compares properties that the writer does not declare, and that match no pattern which is ruled out.
// One node of the writer is enough for a proof. doubtful means that the problems come from one of its patterns.
func (c *comparison) coversOthers(r *node, w written, ruledOut func(*pattern) bool) (found problems, doubtful bool) {
	if r.allowsAll() || len(w.nodes) == 0 {
		return c.covers(r, anyValue), false
	}
	for _, n := range w.nodes {
		own := c.covers(r, c.narrow(anyValue, n.additionalProperties))
		ownDoubtful := false
		for i := 0; i < len(n.patternProperties) && len(own) == 0 && c.spend(1); i++ {
			if p := n.patternProperties[i]; !ruledOut(p.pattern) {
				own = c.covers(r, c.narrow(anyValue, p.schema))
				ownDoubtful = true
			}
		}
		if len(own) == 0 {
			return nil, false
		}
		if found == nil || n.additionalProperties != nil {
			found = own
			doubtful = ownDoubtful
		}
	}
	return found, doubtful
}
