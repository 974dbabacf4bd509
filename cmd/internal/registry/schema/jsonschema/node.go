package jsonschema

import (
	"math"
	"slices"
	"strings"
)

// node is a subschema without its annotations, in a form that is the same for all drafts. A nil node allows everything.
type node struct {
	id int
	limits
	enum                         *enum
	minimum, maximum, multipleOf *bound
	pattern                      *pattern

	prefixItems                       []*node
	items, contains, unevaluatedItems *node

	required                                                   []string // sorted
	properties, dependentSchemas                               members
	patternProperties                                          []patternProperty
	dependentRequired                                          []dependency
	additionalProperties, propertyNames, unevaluatedProperties *node

	// allOf includes the targets of references.
	allOf, anyOf, oneOf             []*node
	not, condition, then, otherwise *node

	// obstacle describes a keyword whose meaning is unknown. If contextual is set, the same words can mean something
	// else in another schema.
	obstacle   string
	contextual bool
	hasDefault bool
	// alias is the node that this one only refers to.
	alias *node
}

// limits holds the keywords that can be compared with ==.
type limits struct {
	kinds                                         kinds
	uniqueItems, containsEvaluates                bool
	length, itemCount, propertyCount, containsFit span
}

// span is an inclusive range of counts.
type span struct{ min, max int }

var (
	anyCount = span{0, math.MaxInt}
	noLimits = limits{kinds: kindAny, length: anyCount, itemCount: anyCount, propertyCount: anyCount, containsFit: anyCount}
)

// enum holds the values of enum and const.
type enum struct {
	values []any
	keys   map[string]bool
	bytes  int // of the keys
}

type member struct {
	name   string
	schema *node
}

// members is sorted by name.
type members []member

func (m members) find(name string) *node {
	i, ok := slices.BinarySearchFunc(m, name, func(m member, name string) int { return strings.Compare(m.name, name) })
	if !ok {
		return nil
	}
	return m[i].schema
}

type patternProperty struct {
	pattern *pattern
	schema  *node
}

// dependency says that an object with the trigger property must have another property.
type dependency struct{ trigger, name string }

func (n *node) resolved() *node {
	if n != nil && n.alias != nil {
		return n.alias
	}
	return n
}

func (n *node) allowsNothing() bool { return n != nil && n.kinds == 0 }

// allowsAll recognizes true, {} and subschemas that have only annotations.
func (n *node) allowsAll() bool {
	n = n.resolved()
	return n == nil || (len(n.allOf) == 0 && n.hasOnlyAllOf())
}

func (n *node) hasOnlyAllOf() bool {
	return n.sizes() == sizes{len(n.allOf)} && n.limits == noLimits && n.obstacle == "" && n.enum == nil && n.pattern == nil &&
		n.minimum == nil && n.maximum == nil && n.multipleOf == nil && n.singles() == singles{}
}

type sizes [9]int

// sizes returns the lengths of the keywords that have lists, with allOf first.
func (n *node) sizes() sizes {
	return sizes{
		len(n.allOf), len(n.anyOf), len(n.oneOf), len(n.prefixItems), len(n.required), len(n.properties),
		len(n.patternProperties), len(n.dependentSchemas), len(n.dependentRequired),
	}
}

type singles [10]*node

// singles returns the keywords that have one subschema.
func (n *node) singles() singles {
	return singles{
		n.items, n.contains, n.unevaluatedItems, n.additionalProperties, n.propertyNames, n.unevaluatedProperties,
		n.not, n.condition, n.then, n.otherwise,
	}
}

// inPlace returns the subschemas that apply to the same value as the node.
func (n *node) inPlace() []*node {
	nodes := slices.Concat(n.allOf, n.anyOf, n.oneOf)
	for _, single := range []*node{n.not, n.condition, n.then, n.otherwise} {
		if single != nil {
			nodes = append(nodes, single)
		}
	}
	for _, m := range n.dependentSchemas {
		nodes = append(nodes, m.schema)
	}
	return nodes
}

// item returns the subschema for a position in an array.
func (n *node) item(i int) *node {
	if i < len(n.prefixItems) {
		return n.prefixItems[i]
	}
	return n.items
}
