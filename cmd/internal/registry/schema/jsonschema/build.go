package jsonschema

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"seedlog/cmd/internal/registry/schema"
)

// draft is a version of JSON Schema. Later drafts are greater.
type draft int

const (
	draft4 draft = iota
	draft6
	draft7
	draft2019
	draft2020
)

var draftURLs = [...]string{
	"json-schema.org/draft-04/schema", "json-schema.org/draft-06/schema", "json-schema.org/draft-07/schema",
	"json-schema.org/draft/2019-09/schema", "json-schema.org/draft/2020-12/schema",
}

// draftOf returns the draft that a schema names, or the fallback if it names no known draft.
func draftOf(object map[string]any, fallback draft) draft {
	name, _ := object["$schema"].(string)
	_, name, _ = strings.Cut(strings.TrimSuffix(name, "#"), "://")
	if i := slices.Index(draftURLs[:], name); i >= 0 {
		return draft(i)
	}
	return fallback
}

func (d draft) idKeyword() string {
	if d == draft4 {
		return "id"
	}
	return "$id"
}

// place is a position in a source, for messages. The root is nil.
type place struct {
	parent *place
	name   string
}

func (p *place) at(name string) *place { return &place{p, name} }

func (p *place) String() string {
	path := ""
	for ; p != nil; p = p.parent {
		path = segment(p.name) + path
	}
	return "#" + clip(path, 200)
}

// subschema is a JSON object that is being read as a schema.
type subschema struct {
	*builder
	object   map[string]any
	resource *resource
	place    *place
}

// builder turns sources into nodes. It ignores a keyword whose value has the wrong form.
type builder struct {
	meter
	sources  []*source
	nodes    []*node
	byObject map[uintptr]*node // by the identity of the decoded object
	links    []link
	patterns patterns
	// dynamicLinks may have other targets, if dynamicAnchors counts more than one anchor of their name.
	dynamicLinks   []dynamicLink
	dynamicAnchors map[string]int
	// subschemas has the origin of each node but always and never.
	subschemas  map[*node]subschema
	identifiers int
	entries     int
	always      *node
	never       *node
	// err is the first fault, such as an exceeded limit. repeated is the first identifier that two subschemas have.
	err, repeated error
}

func buildGraph(sources []schema.Source) (*node, error) {
	b, root := readSources(sources)
	if b.err != nil {
		return nil, b.err
	}
	simplifyAll(b.nodes)
	return root.node, nil
}

// readSources reads the last source and those that it uses.
func readSources(sources []schema.Source) (*builder, *resource) {
	b := &builder{byObject: map[uintptr]*node{}, dynamicAnchors: map[string]int{}, subschemas: map[*node]subschema{}}
	b.always = b.newNode()
	b.never = b.newNode()
	b.never.kinds = 0
	for i, s := range sources {
		b.sources = append(b.sources, newSource(s, i == len(sources)-1))
	}
	root := b.load(b.sources[len(sources)-1])
	b.resolveLinks(root)
	b.markAmbiguousLinks()
	if b.exhausted() {
		b.fail(errTooMuchWork)
	}
	return b, root
}

func (b *builder) fail(err error) {
	if b.err == nil {
		b.err = err
	}
}

// countEntries counts the subschemas in a list or under names, which need not be objects.
func (b *builder) countEntries(n int) {
	b.entries += n
	if b.entries > schema.FieldsMax {
		b.fail(fmt.Errorf("it has more than %d subschemas", schema.FieldsMax))
	}
}

func (b *builder) newNode() *node {
	n := &node{id: len(b.nodes), limits: noLimits}
	b.nodes = append(b.nodes, n)
	return n
}

// load reads a source on first use, and returns its root.
func (b *builder) load(s *source) *resource {
	if s.root != nil {
		return s.root
	}
	value, err := decode(s.Text)
	if err == nil {
		err = checkNumbers(s.Text)
	}
	if err != nil && !s.last {
		err = fmt.Errorf("its reference %s: %w", quote(s.Name), err)
	}
	b.fail(err)
	object, _ := value.(map[string]any)
	s.root = &resource{source: s, url: s.url, draft: draftOf(object, draft7), value: value}
	s.resources[s.url.String()] = s.root
	s.root.node = b.read(value, s.root, nil)
	if s.root.node == nil && s.last {
		s.root.node = b.always // Confluent takes a list, a string or a number for an empty schema.
	}
	return s.root
}

// read returns the node of a value, or nil if the value is not a schema.
func (b *builder) read(value any, in *resource, at *place) *node {
	switch value {
	case true:
		return b.always
	case false:
		return b.never
	}
	object, ok := value.(map[string]any)
	if !ok || b.err != nil || !b.spend(1) {
		return nil
	}
	identity := reflect.ValueOf(object).Pointer()
	if n := b.byObject[identity]; n != nil {
		return n
	}
	n := b.newNode()
	b.byObject[identity] = n
	s := subschema{b, object, in, at}
	s.resource = s.identify(n)
	b.subschemas[n] = s
	s.readKeywords(n)
	return n
}
