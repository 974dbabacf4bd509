package jsonschema

import (
	"net/url"
	"strconv"
	"strings"

	"seedlog/cmd/internal/registry/schema"
)

// baseURL stands for the place of the sources, so that relative names resolve as the names of files do.
var baseURL = &url.URL{Scheme: "source", Path: "/"}

type source struct {
	schema.Source
	last bool
	// name is nil if Name is not a URL. url is where the source is, unless its $id says otherwise.
	name, url *url.URL
	root      *resource
	resources map[string]*resource // by absolute URL
	others    map[string]*source   // by each address that this source can use for them
}

func newSource(s schema.Source, last bool) *source {
	s.Name, _, _ = strings.Cut(s.Name, "#")
	result := &source{Source: s, last: last, url: baseURL, resources: map[string]*resource{}}
	if name, err := url.Parse(s.Name); err == nil && len(s.Name) <= schema.NameMaxBytes {
		result.name = name
		result.url = baseURL.ResolveReference(name)
	}
	return result
}

// resource is a source's root or a subschema with an identifier. The fragment of a reference is relative to it.
type resource struct {
	source  *source
	url     *url.URL
	draft   draft
	value   any
	node    *node
	place   *place
	anchors map[string]*node
	// dynamicAnchors has $recursiveAnchor under the empty name.
	dynamicAnchors map[string]*node
}

func (s subschema) addDynamicAnchor(name string, n *node) {
	s.dynamicAnchors[name]++
	r := s.resource
	if r.dynamicAnchors == nil {
		r.dynamicAnchors = map[string]*node{}
	}
	r.dynamicAnchors[name] = n
}

// link is a use of $ref, $recursiveRef or $dynamicRef.
type link struct {
	subschema
	from         *node
	keyword, ref string
}

func (l link) String() string { return l.keyword + " " + quote(l.ref) }

func (s subschema) addLink(n *node, first draft, keyword string) {
	if ref, ok := s.since(first, keyword).(string); ok {
		s.links = append(s.links, link{s, n, keyword, ref})
	}
}

// resolveLinks also resolves the links that it finds on the way.
func (b *builder) resolveLinks(root *resource) {
	for i := 0; i < len(b.links) && b.err == nil && b.spend(20); i++ {
		l := b.links[i]
		target := l.target(root)
		if target == nil {
			l.from.obstacle = l.String() + ", which does not resolve"
			continue
		}
		l.from.allOf = append(l.from.allOf, target)
	}
}

func (l link) target(root *resource) *node {
	address, fragment, _ := strings.Cut(l.ref, "#")
	if plain, err := url.PathUnescape(fragment); err == nil {
		fragment = plain
	}
	r := l.findResource(address)
	switch {
	case r == nil:
		return nil
	case l.keyword != "$ref" && r.dynamicAnchors[fragment] != nil:
		return l.dynamicTarget(root, r, fragment)
	case fragment == "":
		return r.node
	case fragment[0] == '/':
		if n := l.follow(r, fragment); n != nil {
			return n
		}
		// Up to draft 7, Confluent starts a pointer at the root even below a nested $id.
		if address == "" && r.draft < draft2019 && r.anchors[fragment] == nil {
			return l.follow(r.source.root, fragment)
		}
	}
	return r.anchors[fragment]
}

// dynamicTarget returns the anchor of the outermost resource that has it. That depends on the way to the link, unless
// the root has the anchor.
func (l link) dynamicTarget(root, named *resource, anchor string) *node {
	if n := root.dynamicAnchors[anchor]; n != nil {
		return n
	}
	l.dynamicLinks = append(l.dynamicLinks, dynamicLink{l, anchor})
	return named.dynamicAnchors[anchor]
}

type dynamicLink struct {
	link
	anchor string
}

// markAmbiguousLinks needs all sources to be loaded.
func (b *builder) markAmbiguousLinks() {
	for _, l := range b.dynamicLinks {
		if b.dynamicAnchors[l.anchor] > 1 {
			*l.from = node{id: l.from.id, limits: noLimits, obstacle: l.String() + ", which has several targets", contextual: true}
		}
	}
}

func (l link) findResource(address string) *resource {
	if address == "" {
		return l.resource
	}
	own := l.resource.source
	absolute := address
	if relative, err := url.Parse(address); err == nil {
		absolute = l.resource.url.ResolveReference(relative).String()
	}
	l.spendText(absolute)
	if r := own.resources[absolute]; r != nil {
		return r
	}
	if own.others == nil {
		own.others = l.addresses(own.root.url)
	}
	for _, key := range []string{address, absolute} {
		if other := own.others[key]; other != nil {
			return l.load(other)
		}
	}
	return nil
}

// addresses indexes the sources by their names, as written and relative to a base.
func (b *builder) addresses(base *url.URL) map[string]*source {
	index := map[string]*source{}
	for _, s := range b.sources {
		index[s.Name] = s
		if s.name != nil {
			absolute := base.ResolveReference(s.name).String()
			b.spendText(absolute)
			index[absolute], index[s.url.String()] = s, s
		}
	}
	return index
}

// follow returns the subschema at a JSON pointer, which may lead into an unknown keyword.
func (b *builder) follow(r *resource, pointer string) *node {
	value := r.value
	at := r.place
	for name := range strings.SplitSeq(pointer[1:], "/") {
		name = pointerUnescaper.Replace(name)
		at = at.at(name)
		switch parent := value.(type) {
		case map[string]any:
			value = parent[name]
		case []any:
			i, err := strconv.Atoi(name)
			if err != nil || i < 0 || i >= len(parent) {
				return nil
			}
			value = parent[i]
		default:
			return nil
		}
	}
	return b.read(value, r, at)
}
