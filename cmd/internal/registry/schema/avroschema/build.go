package avroschema

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"seedlog/cmd/internal/registry/schema"
)

// builder turns sources into shapes.
type builder struct {
	referenced  map[string]*shape // the types of the earlier sources
	definitions []*shape
	shadowing   bool // whether a source's own definition hides that of an earlier source
	conflict    bool // whether the build failed because two definitions of a name differ

	// Of the current source:
	strict  bool // whether it must be valid
	asJava  bool // whether Java's Avro must accept it too
	own     map[string]*shape
	forward map[string]*shape // types that are used, but not defined yet
}

// place is a position in a source.
type place struct {
	*path
	namespace string
}

func (p place) child(name string) place { return place{p.to(name), p.namespace} }

// build takes the sources with the texts that a sourceScanner returned for them.
func (b *builder) build(sources []schema.Source, texts []string, rigor schema.Rigor) (_ *parsed, err error) {
	b.referenced = map[string]*shape{}
	roots := make([]*shape, len(texts))
	last := len(texts) - 1
	referenced := 0
	for i, text := range texts {
		referenced = len(b.definitions)
		b.strict = rigor != schema.Lenient && i == last
		b.asJava = rigor == schema.Strict && i == last
		if roots[i], err = b.source(text); err != nil {
			return nil, inSource(sources, i, err)
		}
	}
	return &parsed{sources, roots[last], roots[:last], b.definitions, referenced, b.shadowing}, nil
}

// source returns the shape of a text, and keeps its named types for later sources.
func (b *builder) source(text string) (*shape, error) {
	b.own = map[string]*shape{}
	b.forward = map[string]*shape{}
	t := tokens{text}
	root, err := b.shape(t.tree(t.next()), place{})
	if err != nil {
		return nil, err
	}
	if len(b.forward) > 0 {
		return nil, fmt.Errorf("the type %q is not defined", slices.Min(slices.Collect(maps.Keys(b.forward))))
	}
	for name, s := range b.own {
		b.referenced[name] = cmp.Or(b.referenced[name], s)
	}
	return cmp.Or(root.first, root), nil
}

func (b *builder) shape(node any, at place) (*shape, error) {
	switch node := node.(type) {
	case string:
		return b.byName(node, at)
	case []any:
		return b.union(node, at)
	case members:
		return b.object(node, at)
	}
	return nil, at.errorf("a type must be a name, an object or an array")
}

func (b *builder) object(node members, at place) (*shape, error) {
	kind, ok := node.get("type").(string)
	switch {
	case !ok:
		return nil, at.errorf(`the object needs a "type" that is a string`)
	case isNamed(kind):
		return b.named(kind, node, at)
	case kind == "array":
		return b.collection(kind, "items", node, at)
	case kind == "map":
		return b.collection(kind, "values", node, at)
	case isPrimitive(kind):
		s := unnamed(kind, node)
		s.annotate(node)
		return s, nil
	}
	return b.byName(kind, at)
}

func unnamed(kind string, node members) *shape {
	return &shape{kind: kind, attributes: attributes{properties: node.without(typeReserved...)}}
}

func (b *builder) byName(name string, at place) (*shape, error) {
	if isPrimitive(name) {
		return primitives[name], nil
	}
	full := join(split(name, at.namespace))
	if s := cmp.Or(b.own[full], b.referenced[full], b.forward[full], b.own[name], b.referenced[name]); s != nil {
		if b.asJava && s.name != full && !s.complete {
			return nil, at.errorf("the type %s needs a namespace, because it contains itself within the namespace %s", name, at.namespace)
		}
		return s, nil
	}
	if len(b.forward) == schema.TypesMax {
		return nil, errTooManyTypes
	}
	s, err := newType(full, at)
	b.forward[full] = s
	return s, err
}

func (b *builder) collection(kind, property string, node members, at place) (*shape, error) {
	if node.get(property) == nil {
		return nil, at.errorf("the %s needs %q", kind, property)
	}
	s := unnamed(kind, node)
	err := s.checkIntegers(at.path)
	if b.asJava && err != nil {
		return nil, err
	}
	s.items, err = b.shape(node.get(property), at.child(anyItem))
	return s, err
}

func (b *builder) union(branches []any, at place) (*shape, error) {
	s := &shape{kind: "union", index: map[string]int{}}
	for _, node := range branches {
		branch, err := b.shape(node, at)
		switch {
		case err != nil:
			return nil, err
		case branch.kind == "union":
			return nil, at.errorf("a union cannot contain a union")
		case !s.addToIndex(branch.label()):
			return nil, at.errorf("the union has %s twice", branch.label())
		}
		s.branches = append(s.branches, branch)
	}
	return s, nil
}

// addToIndex gives a name the next position, and reports whether it is new.
func (s *shape) addToIndex(name string) bool {
	_, taken := s.index[name]
	if !taken {
		s.index[name] = len(s.index)
	}
	return !taken
}
