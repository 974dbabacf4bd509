package jsonschema

import (
	"fmt"
	"net/url"
	"strings"

	"seedlog/cmd/internal/registry/schema"
)

// identify registers the identifier and the anchors of a subschema, and returns the resource that it belongs to.
func (s subschema) identify(n *node) *resource {
	id, _ := s.object[s.resource.draft.idKeyword()].(string)
	if s.isBareRef() && s.place != nil {
		id = ""
	}
	address, anchor, _ := strings.Cut(id, "#")
	if address != "" {
		s.resource = s.enterResource(address, n)
	}
	s.addAnchor(anchor, n)
	for _, keyword := range []string{"$anchor", "$dynamicAnchor"} {
		name, _ := s.since(draft2019, keyword).(string)
		s.addAnchor(name, n)
	}
	if name, ok := s.since(draft2020, "$dynamicAnchor").(string); ok {
		s.addDynamicAnchor(name, n)
	}
	if s.resource.draft == draft2019 && s.object["$recursiveAnchor"] == true && (address != "" || s.place == nil) {
		s.addDynamicAnchor("", n)
	}
	return s.resource
}

func (s subschema) enterResource(address string, n *node) *resource {
	relative, err := url.Parse(address)
	if err != nil {
		return s.resource
	}
	r := s.resource
	absolute := r.url.ResolveReference(relative)
	if s.place != nil {
		r = &resource{source: r.source, draft: draftOf(s.object, r.draft), value: s.object, node: n, place: s.place}
	}
	r.url = absolute
	key := absolute.String()
	s.countIdentifier(key)
	if r.source.resources[key] == nil {
		r.source.resources[key] = r
	} else if r.source.resources[key] != r {
		s.noteRepeated(address)
	}
	return r
}

func (s subschema) addAnchor(name string, n *node) {
	if other := s.resource.anchors[name]; other != nil && other != n {
		s.noteRepeated("#" + name)
	}
	if name == "" || s.resource.anchors[name] != nil {
		return
	}
	if name[0] != '/' { // Some generators give every subschema its own pointer as $id.
		s.countIdentifier(name)
	}
	if s.resource.anchors == nil {
		s.resource.anchors = map[string]*node{}
	}
	s.resource.anchors[name] = n
}

// noteRepeated records an identifier that is taken. Confluent looks for those only outside lists and "definitions".
func (s subschema) noteRepeated(id string) {
	for p := s.place; p != nil; p = p.parent {
		if p.name == "definitions" || keywordRules[p.name].kinds == kindArray {
			return
		}
	}
	if s.repeated == nil {
		s.repeated = fmt.Errorf("at %s: another subschema has the identifier %s too", s.place, quote(id))
	}
}

func (b *builder) countIdentifier(name string) {
	b.checkName(name)
	b.identifiers++
	if b.identifiers > schema.TypesMax {
		b.fail(fmt.Errorf("it has more than %d identifiers and anchors", schema.TypesMax))
	}
}

func (b *builder) checkName(name string) {
	if len(name) > schema.NameMaxBytes {
		b.fail(fmt.Errorf("the name %s is longer than %d bytes", quote(name), schema.NameMaxBytes))
	}
}
