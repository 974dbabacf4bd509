package jsonschema

import "slices"

const (
	newlyRequired     = "the reader requires the property, but the writer does not: make it optional, or give it a default"
	addedToOpenObject = `only the reader has this property, and the writer's content model is open, so its data may have any value ` +
		`under this name: let the property allow any value, or use "additionalProperties": false from the first version on`
	removedFromClosedObject = "only the writer has this property, and the reader's content model is closed: " +
		"declare the property in the reader, or allow additional properties"
)

func (c *comparison) coversObjects(r *node, w written) problems {
	found := coversSpan(r.propertyCount, w.span(propertyCount), "Properties")
	for _, name := range c.declaredNames(r, w) {
		if c.spend(2 + len(name)/64) {
			found.add(c.belowProperty(name, c.coversProperty(r, w, name)))
		}
	}
	for _, name := range r.required {
		switch declared := r.properties.find(name); {
		case w.requires(name):
		case declared == nil || !declared.hasDefault:
			found.add(c.belowProperty(name, problem(newlyRequired)))
		case c.warn:
			found.add(c.belowProperty(name, problem("only the reader requires the property, and most validators do not fill in its default")))
		}
	}
	for _, p := range r.patternProperties {
		found.add(c.coversPattern(p, w))
	}
	found.add(c.coversAdditional(r, w))
	found.add(c.coversDependencies(r, w))
	if r.propertyNames != nil {
		names := c.part(w, func(n *node) *node { return n.propertyNames }).only(kindString)
		found.add(c.explained("in propertyNames, ", c.covers(r.propertyNames, names)))
	}
	if !r.unevaluatedProperties.allowsAll() {
		found.add(undecidedFor("unevaluatedProperties"))
	}
	return found
}

func propertyCount(n *node) span {
	count := span{max(n.propertyCount.min, len(n.required)), n.propertyCount.max}
	if n.additionalProperties.allowsNothing() && len(n.patternProperties) == 0 {
		count.max = min(count.max, len(n.properties))
	}
	return count
}

func (w written) requires(name string) bool {
	return w.has(func(n *node) bool { return hasName(n.required, name) })
}

func (m *meter) belowProperty(name string, found problems) problems {
	if len(found) == 0 {
		return nil
	}
	return m.below(segment(name), found)
}

// explained puts some words before each reason.
func (m *meter) explained(words string, found problems) problems {
	found = slices.Clone(found)
	for i := range found {
		found[i].Reason = clip(words+found[i].Reason, 500)
		m.spendText(found[i].Reason)
	}
	return found
}

// declaredNames returns the names under "properties" that the reader may constrain.
func (c *comparison) declaredNames(r *node, w written) (names []string) {
	nodes := []*node{r}
	if len(r.patternProperties) > 0 || !r.additionalProperties.allowsAll() {
		nodes = append(nodes, w.nodes...)
	}
	for _, n := range nodes {
		if !c.spend(2 * len(n.properties)) {
			return nil
		}
		for _, m := range n.properties {
			names = append(names, m.name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// property describes the values that the writer allows for a property.
func (c *comparison) property(w written, name string) written {
	var nodes []*node
	for _, n := range w.nodes {
		declared := n.properties.find(name)
		additional := declared == nil
		for i := 0; i < len(n.patternProperties) && c.spend(1); i++ {
			p := n.patternProperties[i]
			matches, known := c.match(p.pattern, name)
			if matches {
				nodes = append(nodes, p.schema)
			}
			additional = additional && known && !matches
		}
		if additional {
			declared = n.additionalProperties
		}
		nodes = append(nodes, declared)
	}
	return c.narrow(anyValue, nodes...)
}

func (c *comparison) coversProperty(r *node, w written, name string) (found problems) {
	values := c.property(w, name)
	declared := r.properties.find(name)
	found.add(c.coversDeclared(declared, w, name, values))
	additional := declared == nil
	for _, p := range r.patternProperties {
		matches, known := c.match(p.pattern, name)
		additional = additional && !matches
		if (known && !matches) || len(c.underPattern(w, p.pattern)) > 0 {
			continue // coversPattern compares a pattern that both have.
		}
		if more := c.covers(p.schema, values); known {
			found.add(c.explained("under the reader's patternProperties, ", more))
		} else if len(more) > 0 {
			found.add(undecidedFor("patternProperties " + quote(p.pattern.text)))
		}
	}
	if additional {
		found.add(c.coversUndeclared(r.additionalProperties, values))
	}
	return found
}

// coversDeclared compares a property under the reader's "properties".
func (c *comparison) coversDeclared(declared *node, w written, name string, values written) problems {
	found := c.covers(declared, values)
	switch {
	case len(found) == 0 || w.has(func(n *node) bool { return n.properties.find(name) != nil }):
		return found
	case len(values.nodes) > 0:
		return c.explained("the writer allows the property through additionalProperties or patternProperties, and ", found)
	case w.has(func(n *node) bool { return n.unevaluatedProperties != nil }):
		return problem("%s for the writer's unevaluatedProperties, because only the reader has this property", undecided)
	}
	return problem(addedToOpenObject)
}

// coversUndeclared compares a property that falls under the reader's additionalProperties.
func (c *comparison) coversUndeclared(additional *node, values written) problems {
	found := c.covers(additional, values)
	if len(found) > 0 && additional.allowsNothing() {
		return problem(removedFromClosedObject)
	}
	return c.explained("under the reader's additionalProperties, ", found)
}

func (c *comparison) coversDependencies(r *node, w written) (found problems) {
	for _, d := range r.dependentRequired {
		same := w.has(func(n *node) bool {
			return c.spend(len(n.dependentRequired)/8) && slices.Contains(n.dependentRequired, d)
		})
		if !same && d.name != d.trigger && !w.requires(d.name) && c.property(w, d.trigger).kinds != 0 {
			found.add(c.belowProperty(d.name, problem(
				"the reader requires the property beside %s, but the writer does not: remove the dependency", quote(d.trigger))))
		}
	}
	for _, m := range r.dependentSchemas {
		if c.property(w, m.name).kinds == 0 {
			continue
		}
		objects := w.only(kindObject)
		for _, n := range w.nodes {
			objects = c.narrow(objects, n.dependentSchemas.find(m.name))
		}
		found.add(c.explained("in the dependency of "+quote(m.name)+", ", c.covers(m.schema, objects)))
	}
	return found
}
