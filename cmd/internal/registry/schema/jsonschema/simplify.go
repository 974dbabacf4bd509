package jsonschema

// simplifyAll simplifies the nodes, and breaks each cycle that never moves on to a part of the value.
func simplifyAll(nodes []*node) {
	const open, done = 1, 2
	states := make([]uint8, len(nodes))
	var visit func(n *node)
	visit = func(n *node) {
		states[n.id] = open
		for _, child := range n.inPlace() {
			if states[child.id] == open {
				*n = node{id: n.id, limits: noLimits, obstacle: "$ref, which leads back to itself", contextual: true}
				break
			}
			if states[child.id] != done {
				visit(child)
			}
		}
		n.simplify()
		states[n.id] = done
	}
	for _, n := range nodes {
		if states[n.id] != done {
			visit(n)
		}
	}
}

// simplify keeps the meaning of a node. The nodes that apply in place must be simplified already.
func (n *node) simplify() {
	n.replaceUnevaluated()
	if len(n.allOf) == 1 && n.hasOnlyAllOf() {
		n.alias = n.allOf[0].resolved()
	}
	for _, part := range n.allOf {
		n.kinds &= part.kinds
		n.hasDefault = n.hasDefault || part.hasDefault
	}
	n.kinds &= kindsOfChoice(n.anyOf) & kindsOfChoice(n.oneOf)
	if n.not != nil && n.not.allowsAll() {
		n.kinds = 0
	}
}

func kindsOfChoice(branches []*node) (k kinds) {
	if len(branches) == 0 {
		return kindAny
	}
	for _, branch := range branches {
		k |= branch.kinds
	}
	return k
}

// replaceUnevaluated uses additionalProperties and items where they mean the same, because those can be compared.
func (n *node) replaceUnevaluated() {
	alone := len(n.inPlace()) == 0 && n.obstacle == ""
	if alone && n.additionalProperties == nil {
		n.additionalProperties = n.unevaluatedProperties
	}
	if alone && n.items == nil && n.contains == nil {
		n.items = n.unevaluatedItems
	}
	if n.additionalProperties != nil {
		n.unevaluatedProperties = nil
	}
	if n.items != nil {
		n.unevaluatedItems = nil
	}
}
