package jsonschema

import (
	"encoding/binary"
	"slices"
)

// written describes the values that the writer allows at one place: those of certain kinds that fit all of some nodes.
// Leaving out a node or a keyword only adds values, so a comparison may ignore what it does not understand here.
type written struct {
	kinds kinds
	// nodes includes the parts of each allOf.
	nodes []*node
	// choices lists each anyOf and oneOf of the nodes. The first few are taken: one of their branches is in nodes.
	choices [][]*node
	taken   int
}

var anyValue = written{kinds: kindAny}

// narrow returns the values of w that also fit some more nodes.
func (m *meter) narrow(w written, nodes ...*node) written {
	w.nodes = slices.Clip(w.nodes)
	w.choices = slices.Clip(w.choices)
	m.spend(len(w.nodes))
	for queue := slices.Clip(nodes); len(queue) > 0 && m.spend(1+len(w.nodes)/64); queue = queue[1:] {
		n := queue[0].resolved()
		if n.allowsAll() || slices.Contains(w.nodes, n) {
			continue
		}
		w.kinds &= n.kinds
		w.nodes = append(w.nodes, n)
		for _, branches := range [][]*node{n.anyOf, n.oneOf} {
			if len(branches) > 0 {
				w.choices = append(w.choices, branches)
			}
		}
		queue = append(queue, n.allOf...)
		m.spend(len(n.allOf))
	}
	return w
}

// part describes the values of an item or a property, given the subschema that each node has for it.
func (m *meter) part(w written, subschema func(*node) *node) written {
	nodes := make([]*node, len(w.nodes))
	for i, n := range w.nodes {
		nodes[i] = subschema(n)
	}
	return m.narrow(anyValue, nodes...)
}

// only returns the values of some kinds.
func (w written) only(k kinds) written {
	w.kinds &= k
	return w
}

// has reports whether one of the nodes passes a test.
func (w written) has(test func(*node) bool) bool { return slices.ContainsFunc(w.nodes, test) }

// span returns the counts that all nodes allow.
func (w written) span(of func(*node) span) span {
	s := anyCount
	for _, n := range w.nodes {
		s = span{max(s.min, of(n).min), min(s.max, of(n).max)}
	}
	return s
}

// candidates returns a list that includes all values, if one is known.
func (w written) candidates() (values []any, finite bool) {
	for _, n := range w.nodes {
		if n.enum != nil {
			return n.enum.values, true
		}
	}
	return []any{nil, false, true}, w.kinds&^(kindNull|kindBoolean) == 0
}

// key tells apart the descriptions that consist of nodes of the same schema.
func (w written) key() string {
	key := binary.AppendUvarint([]byte{byte(w.kinds)}, uint64(w.taken))
	for _, n := range w.nodes {
		key = binary.AppendUvarint(key, uint64(n.id))
	}
	return string(key)
}
