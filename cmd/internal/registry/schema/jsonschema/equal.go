package jsonschema

import (
	"maps"
	"slices"
)

type pair struct{ a, b *node }

// equality finds out whether two subschemas say the same, apart from annotations and the names of references.
type equality struct {
	*meter
	known map[pair]bool
}

// equal searches all pairs of corresponding subschemas for a difference.
func (e *equality) equal(a, b *node) bool {
	start := pair{a.resolved(), b.resolved()}
	if same, decided := e.glance(start); decided {
		return same
	}
	parents := map[pair]pair{start: {}}
	for queue := []pair{start}; len(queue) > 0; queue = queue[1:] {
		for _, child := range queue[0].children() {
			if _, seen := parents[child]; seen && e.spend(1) {
				continue
			}
			switch same, decided := e.glance(child); {
			case !decided:
				parents[child] = queue[0]
				queue = append(queue, child)
			case !same:
				e.markDifferent(queue[0], parents)
				return false
			}
		}
		e.spend(10)
	}
	for p := range parents {
		e.known[p] = true
	}
	return true
}

func (e *equality) markDifferent(p pair, parents map[pair]pair) {
	for ; p != (pair{}); p = parents[p] {
		e.known[p] = false
		e.spend(10)
	}
}

// glance decides what it can without looking at subschemas.
func (e *equality) glance(p pair) (same, decided bool) {
	if p.a == nil || p.b == nil {
		return p.a == p.b, true
	}
	if same, ok := e.known[p]; ok {
		return same, true
	}
	return false, !e.spend(1) || !e.sameShape(p.a, p.b)
}

// sameShape compares everything but the content of subschemas.
func (e *equality) sameShape(a, b *node) bool {
	if a.limits != b.limits || a.obstacle != b.obstacle || a.contextual || b.contextual || a.sizes() != b.sizes() {
		return false
	}
	for _, size := range a.sizes() {
		e.spend(size)
	}
	sameName := func(a, b member) bool { return a.name == b.name }
	return e.sameBound(a.minimum, b.minimum) && e.sameBound(a.maximum, b.maximum) && e.sameBound(a.multipleOf, b.multipleOf) &&
		e.sameEnum(a.enum, b.enum) && samePattern(a.pattern, b.pattern) &&
		slices.Equal(a.required, b.required) && slices.Equal(a.dependentRequired, b.dependentRequired) &&
		slices.EqualFunc(a.properties, b.properties, sameName) && slices.EqualFunc(a.dependentSchemas, b.dependentSchemas, sameName) &&
		slices.EqualFunc(a.patternProperties, b.patternProperties, func(a, b patternProperty) bool { return samePattern(a.pattern, b.pattern) })
}

func (e *equality) sameBound(a, b *bound) bool { return e.within(a, b, lower) && e.within(b, a, lower) }

func (e *equality) sameEnum(a, b *enum) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.bytes == b.bytes && e.spend(len(a.keys)+a.bytes/256) && maps.Equal(a.keys, b.keys)
}

func samePattern(a, b *pattern) bool { return a == b || (a != nil && b != nil && a.digest == b.digest) }

// children pairs the subschemas of two nodes of the same shape.
func (p pair) children() (pairs []pair) {
	as := p.a.children()
	bs := p.b.children()
	for i := range as {
		if as[i] != nil || bs[i] != nil {
			pairs = append(pairs, pair{as[i].resolved(), bs[i].resolved()})
		}
	}
	return pairs
}

func (n *node) children() []*node {
	singles := n.singles()
	nodes := slices.Concat(singles[:], n.prefixItems, n.allOf, n.anyOf, n.oneOf)
	for _, m := range slices.Concat(n.properties, n.dependentSchemas) {
		nodes = append(nodes, m.schema)
	}
	for _, p := range n.patternProperties {
		nodes = append(nodes, p.schema)
	}
	return nodes
}
